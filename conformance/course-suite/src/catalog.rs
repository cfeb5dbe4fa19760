//! All tests by name, and their selection.

use super::election::{count, initial_election, many_elections, re_election};
use super::service::{Service, generic};
use super::snapshots::{Victim, install};
use super::{Conditions, Level, Scenario, Snapshots, Test};
use super::{agreement, churn, persistence, service, snapshots};

const fn raft(
    name: &'static str,
    about: &'static str,
    conditions: Conditions,
    scenario: Scenario,
) -> Test {
    Test { name, about, level: Level::Raft, conditions, scenario }
}

const fn kv(
    name: &'static str,
    about: &'static str,
    conditions: Conditions,
    scenario: Scenario,
) -> Test {
    Test { name, about, level: Level::Service, conditions, scenario }
}

const THREE: Conditions = Conditions::of(3);
const FIVE: Conditions = Conditions::of(5);
const SEVEN: Conditions = Conditions::of(7);

/// Three servers, with snapshots every ten commands.
const TEN: Conditions = THREE.with(Snapshots::EveryTenCommands);

/// Five servers, with snapshots whenever the log takes a thousand bytes.
const SMALL: Conditions = FIVE.with(Snapshots::EveryThousandBytes);

/// All tests, in the course's order.
#[rustfmt::skip]
pub const ALL: &[Test] = &[
    raft("InitialElection", "A leader is elected, and its term is stable.",
        THREE, initial_election),
    raft("ReElection", "The leader disconnects and rejoins, then a majority.",
        THREE, re_election),
    raft("ManyElections", "Three of seven servers disconnect, nine times.",
        SEVEN, many_elections),
    raft("BasicAgree", "Three commands have the numbers 1, 2, 3.",
        THREE, agreement::basic_agree),
    raft("RPCBytes", "Each follower is sent each command about once.",
        THREE, agreement::rpc_bytes),
    raft("FollowerFailure", "One follower disconnects, then the other.",
        THREE, agreement::follower_failure),
    raft("LeaderFailure", "A leader disconnects, then its successor.",
        THREE, agreement::leader_failure),
    raft("FailAgree", "A follower rejoins and catches up.",
        THREE, agreement::fail_agree),
    raft("FailNoAgree", "Nothing commits while three of five are disconnected.",
        FIVE, agreement::fail_no_agree),
    raft("ConcurrentStarts", "Five concurrent commands are all committed.",
        THREE, agreement::concurrent_starts),
    raft("Rejoin", "An old leader rejoins with conflicting entries.",
        THREE, agreement::rejoin),
    raft("Backup", "Long conflicting logs are repaired.",
        FIVE, agreement::backup),
    raft("Count", "Elections, commits and idle time take few RPCs.",
        THREE, count),
    raft("Persist1", "All restart, the leader restarts, two miss a command.",
        THREE, persistence::persist_1),
    raft("Persist2", "Five rounds of staggered restarts.",
        FIVE, persistence::persist_2),
    raft("Persist3", "A leader restarts with one peer disconnected, one down.",
        THREE, persistence::persist_3),
    raft("Figure8", "Leaders repeatedly crash just after accepting commands.",
        FIVE, persistence::figure_8),
    raft("UnreliableAgree", "Concurrent commands over a lossy network.",
        FIVE.unreliable(), persistence::unreliable_agree),
    raft("Figure8Unreliable", "Leaders disconnect while replies are seconds late.",
        FIVE.unreliable(), persistence::figure_8_unreliable),
    raft("ReliableChurn", "Servers fail and rejoin while clients write.",
        FIVE, churn::churn),
    raft("UnreliableChurn", "Servers fail and rejoin under writes, on a lossy network.",
        FIVE.unreliable(), churn::churn),
    raft("SnapshotBasic", "Logs are compacted.",
        TEN, |tester| install(tester, Victim::Stays)),
    raft("SnapshotInstall", "A reconnected server gets a snapshot.",
        TEN, |tester| install(tester, Victim::Disconnected)),
    raft("SnapshotInstallUnreliable", "A reconnected server gets a snapshot over a lossy network.",
        TEN.unreliable(), |tester| install(tester, Victim::Disconnected)),
    raft("SnapshotInstallCrash", "A restarted server gets a snapshot.",
        TEN, |tester| install(tester, Victim::Crashed)),
    raft("SnapshotInstallUnCrash", "A restarted server gets a snapshot over a lossy network.",
        TEN.unreliable(), |tester| install(tester, Victim::Crashed)),
    raft("SnapshotAllCrash", "All servers crash after snapshots, five times.",
        TEN, snapshots::all_crash),
    raft("SnapshotInit", "The log's first index survives two crashes.",
        TEN, snapshots::init),
    kv("Basic", "One client.",
        FIVE, |tester| generic(tester, Service::of(1))),
    kv("Speed", "A thousand operations, at most 33.3 ms each.",
        FIVE, service::speed),
    kv("Concurrent", "Five clients.",
        FIVE, |tester| generic(tester, Service::of(5))),
    kv("Unreliable", "Five clients, lossy network.",
        FIVE.unreliable(), |tester| generic(tester, Service::of(5))),
    kv("UnreliableOneKey", "Five clients append to one key over a lossy network.",
        FIVE.unreliable(), service::one_key),
    kv("OnePartition", "A minority makes no progress, then catches up in 3 s.",
        FIVE, service::one_partition),
    kv("ManyPartitionsOneClient", "One client, partitions.",
        FIVE, |tester| generic(tester, Service::of(1).partitions())),
    kv("ManyPartitionsManyClients", "Five clients, partitions.",
        FIVE, |tester| generic(tester, Service::of(5).partitions())),
    kv("PersistOneClient", "One client, all servers crash.",
        FIVE, |tester| generic(tester, Service::of(1).crashes())),
    kv("PersistConcurrent", "Five clients, all servers crash.",
        FIVE, |tester| generic(tester, Service::of(5).crashes())),
    kv("PersistConcurrentUnreliable", "Five clients, lossy network, all servers crash.",
        FIVE.unreliable(), |tester| generic(tester, Service::of(5).crashes())),
    kv("PersistPartition", "Five clients, partitions, all servers crash.",
        FIVE, |tester| generic(tester, Service::of(5).partitions().crashes())),
    kv("PersistPartitionUnreliable", "Five clients, lossy network, partitions, all servers crash.",
        FIVE.unreliable(), |tester| generic(tester, Service::of(5).partitions().crashes())),
    kv("PersistPartitionUnreliableLinearizable", "The same with fifteen clients and seven servers.",
        SEVEN.unreliable(), |tester| generic(tester, Service::of(15).partitions().crashes())),
    kv("SnapshotRPC", "The quorum depends on a server that needs a snapshot.",
        THREE.with(Snapshots::EveryThousandBytes), service::snapshot_rpc),
    kv("SnapshotSize", "Snapshots and logs stay small.",
        SMALL, service::snapshot_size),
    kv("SnapshotSpeed", "Like Speed, with snapshots.",
        SMALL, service::speed),
    kv("SnapshotRecover", "One client, snapshots, all servers crash.",
        SMALL, |tester| generic(tester, Service::of(1).crashes())),
    kv("SnapshotRecoverManyClients", "Twenty clients, snapshots, all servers crash.",
        SMALL, |tester| generic(tester, Service::of(20).crashes())),
    kv("SnapshotUnreliable", "Five clients, snapshots, lossy network.",
        SMALL.unreliable(), |tester| generic(tester, Service::of(5))),
    kv("SnapshotUnreliableRecover", "Five clients, snapshots, lossy network, all servers crash.",
        SMALL.unreliable(), |tester| generic(tester, Service::of(5).crashes())),
    kv("SnapshotUnreliableRecoverConcurrentPartition",
        "Five clients, snapshots, lossy network, partitions, all crash.",
        SMALL.unreliable(), |tester| generic(tester, Service::of(5).partitions().crashes())),
    kv("SnapshotUnreliableRecoverConcurrentPartitionLinearizable",
        "The same with fifteen clients and seven servers.",
        SEVEN.with(Snapshots::EveryThousandBytes).unreliable(),
        |tester| generic(tester, Service::of(15).partitions().crashes())),
];

/// The error that no test has this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown lab test \"{name}\"")]
pub struct UnknownTest {
    /// The name.
    pub name: String,
    /// The most similar names of tests.
    pub nearest: Vec<&'static str>,
}

/// Returns the tests with these names, in the course's order; all tests if no name is given.
///
/// The whole name of a test, in upper or lower case, selects only this test. Any other name is the
/// beginning of test names, or a pattern in which `*` stands for any text and `?` for one
/// character.
///
/// # Errors
///
/// A name selects no test.
pub fn select(names: &[String]) -> Result<Vec<&'static Test>, UnknownTest> {
    let mut chosen = vec![names.is_empty(); ALL.len()];
    for name in names {
        let wanted = name.to_lowercase();
        let exact = ALL.iter().any(|test| test.name.to_lowercase() == wanted);
        let pattern = if exact || wanted.contains(['*', '?']) { wanted } else { wanted + "*" };
        let mut found = false;
        for (test, chosen) in ALL.iter().zip(&mut chosen) {
            let matches = fits(pattern.as_bytes(), test.name.to_lowercase().as_bytes());
            *chosen |= matches;
            found |= matches;
        }
        if !found || name.is_empty() {
            return Err(UnknownTest { name: name.clone(), nearest: nearest(name) });
        }
    }
    let chosen = ALL.iter().zip(chosen).filter(|(_, chosen)| *chosen);
    Ok(chosen.map(|(test, _)| test).collect())
}

/// Returns whether a text matches a pattern. On a mismatch, it is enough to go back to the last
/// `*`.
fn fits(pattern: &[u8], text: &[u8]) -> bool {
    let (mut at, mut read, mut star) = (0, 0, None);
    while read < text.len() {
        match pattern.get(at) {
            Some(b'*') => {
                star = Some((at, read));
                at += 1;
            }
            Some(wanted) if *wanted == b'?' || *wanted == text[read] => {
                at += 1;
                read += 1;
            }
            _ => match star {
                Some((place, from)) => {
                    star = Some((place, from + 1));
                    at = place + 1;
                    read = from + 1;
                }
                None => return false,
            },
        }
    }
    pattern[at..].iter().all(|left| *left == b'*')
}

fn nearest(name: &str) -> Vec<&'static str> {
    let name = name.to_lowercase();
    let distance = |test: &&Test| strsim::damerau_levenshtein(&name, &test.name.to_lowercase());
    let mut tests: Vec<&Test> = ALL.iter().collect();
    tests.sort_by_key(distance);
    tests.into_iter().take(3).map(|test| test.name).collect()
}
