//! Links are cut as in outages of real systems, and stay cut. With pre-vote and check quorum there is a
//! leader soon, and it stays.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use itertools::Itertools;
use raft_kv::api::Status;
use raft_testing::size;

use super::clients::Load;
use super::cluster::{Cluster, IDS, others};
use super::proxy::Mode;
use super::verdict::{Floor, judge};

/// The longest election timeout of the default configuration.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(300);

const WITHOUT_PRE_VOTE: &str = "[stability]\npre_vote = false\ncheck_quorum = false\n";
const WITHOUT_CHECK_QUORUM: &str = "[stability]\ncheck_quorum = false\n";

/// Cuts all links of five servers but these. 4 reaches 2 alone, and 5 reaches 3 alone.
fn cut_five(cluster: &Cluster) {
    let open = [(1, 2), (1, 3), (2, 3), (2, 4), (3, 5)];
    for (one, other) in (1..=5).array_combinations().map(|[one, other]| (one, other)) {
        if !open.contains(&(one, other)) {
            cluster.set_link(one, other, Mode::Reset);
        }
    }
}

/// Cuts all links of the leader, but for the direction from the leader to one of the two others. That
/// one hears a leader that hears nobody. Returns the two others.
fn leave_one_direction(cluster: &Cluster, leader: u64) -> Vec<u64> {
    let rest: Vec<u64> = others(leader).collect();
    cluster.link(rest[0], leader).set(Mode::Reset);
    cluster.set_link(leader, rest[1], Mode::Reset);
    rest
}

/// Returns the terms in which some server leads, with the leaders.
fn leaderships(cluster: &Cluster) -> BTreeSet<(u64, u64)> {
    let statuses = cluster.ids().into_iter().filter_map(|id| cluster.status(id));
    statuses.filter(|status| status.role == "leader").map(|it| (it.term, it.id)).collect()
}

/// Waits for a leader that a majority follows, among `ids`. Returns its term and its id.
fn leader_with_majority(cluster: &mut Cluster, ids: &[u64]) -> (u64, u64) {
    let majority = cluster.ids().len() / 2 + 1;
    cluster.wait_for("a leader with a majority", |cluster| {
        let statuses: Vec<Status> =
            cluster.ids().into_iter().filter_map(|id| cluster.status(id)).collect();
        let leaders = statuses.iter().filter(|it| it.role == "leader" && ids.contains(&it.id));
        let follows = |leader: &Status| {
            let same = |it: &&Status| (it.term, it.leader) == (leader.term, Some(leader.id));
            statuses.iter().filter(same).count() >= majority
        };
        leaders.filter(|it| follows(it)).map(|it| (it.term, it.id)).max()
    })
}

/// Checks that one of `ids` leads a majority within three election timeouts since `began`, that nobody else
/// leads for a hundred of them, and that clients get answers then.
fn recovers(mut cluster: Cluster, ids: &[u64], began: Instant, seed: u64) {
    let leadership = leader_with_majority(&mut cluster, ids);
    let took = began.elapsed();
    println!("a leader after {took:?}");
    // Plain `cargo test` has servers that are not optimised, beside twice as many other tests.
    assert!(took <= ELECTION_TIMEOUT * size(10, 3), "a leader after {took:?}");
    // The leader of before leads until its next check shows that nobody answers it.
    let alone = BTreeSet::from([leadership]);
    cluster.wait_for("no other leader", |cluster| (leaderships(cluster) == alone).then_some(()));
    assert_eq!(watch_long(&mut cluster), alone);
    let load = Load::start(&cluster, seed);
    load.wait_for(&mut cluster, 300);
    judge(&mut cluster, load, Floor { answered: 300, elections: 2, kills: 0, resets: 2 });
}

/// Watches the servers for a time. Returns all leaderships that were seen.
fn watch(cluster: &mut Cluster, time: Duration) -> BTreeSet<(u64, u64)> {
    let (began, mut seen) = (Instant::now(), BTreeSet::new());
    cluster.wait_for("the end of the watch", |cluster| {
        seen.extend(leaderships(cluster));
        (began.elapsed() >= time).then_some(())
    });
    seen
}

/// Watches for ten election timeouts, or in the full sweep for a hundred, in parts
/// that are shorter than the patience of a wait.
fn watch_long(cluster: &mut Cluster) -> BTreeSet<(u64, u64)> {
    (0..size(1, 10)).flat_map(|_| watch(cluster, ELECTION_TIMEOUT * 10)).collect()
}

#[test]
fn servers_behind_one_link_each_do_not_depose_a_leader() {
    let mut cluster = Cluster::of(5, "");
    // The leader is one that loses its majority, and that another server goes on hearing.
    let mut client = cluster.client(0);
    cluster.runtime.block_on(client.transfer(Some(4))).expect("it hands over");
    leader_with_majority(&mut cluster, &[4]);
    let began = Instant::now();
    cut_five(&cluster);
    recovers(cluster, &[1, 2, 3], began, 11);
}

#[test]
fn without_pre_vote_servers_behind_one_link_each_depose_leaders_again_and_again() {
    let mut cluster = Cluster::of(5, WITHOUT_PRE_VOTE);
    cut_five(&cluster);
    let seen: BTreeSet<_> =
        (0..3).flat_map(|_| watch(&mut cluster, ELECTION_TIMEOUT * 10)).collect();
    let terms: Vec<u64> = seen.iter().map(|(term, _)| *term).collect();
    assert!(terms.len() >= 5, "leaders of the terms {terms:?}");
}

#[test]
fn a_leader_that_hears_nobody_is_replaced() {
    let mut cluster = Cluster::started("");
    let leader = cluster.leader();
    let began = Instant::now();
    let rest = leave_one_direction(&cluster, leader);
    recovers(cluster, &rest, began, 12);
}

#[test]
fn without_check_quorum_a_leader_that_hears_nobody_stays_and_no_write_is_done() {
    let mut cluster = Cluster::started(WITHOUT_CHECK_QUORUM);
    let leader = cluster.leader();
    let term = cluster.status(leader).expect("it runs").term;
    leave_one_direction(&cluster, leader);
    let seen = watch(&mut cluster, ELECTION_TIMEOUT * 30);
    assert_eq!(seen, BTreeSet::from([(term, leader)]));
    let commit = |cluster: &Cluster| {
        IDS.into_iter().filter_map(|id| cluster.status(id)).map(|it| it.commit_index).max()
    };
    let before = commit(&cluster);
    let mut client = cluster.client(0);
    let put = cluster.runtime.block_on(client.put(b"k", "v"));
    assert!(put.is_err(), "{put:?}");
    assert_eq!(commit(&cluster), before);
}
