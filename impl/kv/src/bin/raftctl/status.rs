//! `raftctl status`: shows the statuses of the servers.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use raft_kv::api::{Alarm, Comparison, Status, Vote};
use raft_kv::client::Error;
use serde::Serialize;

use crate::args::StatusArgs;
use crate::cluster::{
    Agreement, Cluster, Refused, ServerReply, alarms, deficient, in_words, refusals, statuses, word,
};
use crate::failure::{Exit, Failure};
use crate::output;

/// The JSON report.
#[derive(Serialize)]
struct Json<'a> {
    leader: Option<u64>,
    term: Option<u64>,
    majority_agrees: bool,
    /// Whether a majority agrees on a leader, and every other member is current.
    redundant: bool,
    /// Whether an alarm says that data is lost, differs, is damaged or cannot be stored.
    data_at_risk: bool,
    /// The members of which any one can be stopped now.
    may_restart: Vec<u64>,
    findings: Vec<&'a Alarm>,
    servers: Vec<JsonServer<'a>>,
}

#[derive(Serialize)]
struct JsonServer<'a> {
    address: String,
    id: Option<u64>,
    status: Option<&'a Status>,
    error: Option<String>,
}

pub(crate) async fn run(cluster: &Cluster, args: &StatusArgs) -> Result<Exit, Failure> {
    let (mut out, results) = args.json.open()?;
    let seen = cluster.survey(Duration::from_secs(2)).await;
    let agreement = Agreement::of(&seen);
    results.write(&json(&seen, agreement))?;
    out.print(&report(&seen, agreement));
    out.finish()?;
    Ok(if is_healthy(&seen, agreement) { Exit::Fine } else { Exit::No })
}

fn is_healthy(seen: &[ServerReply], agreement: Option<Agreement>) -> bool {
    is_redundant(seen, agreement) && !is_data_at_risk(seen)
}

fn is_data_at_risk(seen: &[ServerReply]) -> bool {
    alarms(seen).any(|alarm| alarm.kind.concerns_data())
}

/// Returns whether a majority agrees on a leader, and no member reduces the redundancy.
fn is_redundant(seen: &[ServerReply], agreement: Option<Agreement>) -> bool {
    agreement.is_some_and(|it| it.is_majority() && deficient(seen, it.leader).is_empty())
}

fn report(seen: &[ServerReply], agreement: Option<Agreement>) -> String {
    let followers = agreement.map_or_default(|it| followers(seen, it.leader));
    table(seen) + &followers + &summary(seen, agreement) + &advice(seen, agreement)
}

/// Returns the members without which a majority of the voters still does its part.
fn may_restart(seen: &[ServerReply], agreement: Option<Agreement>) -> Vec<u64> {
    let is_stable =
        |it: &Agreement| it.is_majority() && !it.leader.changing_members && !is_data_at_risk(seen);
    let Some(Agreement { leader, servers, .. }) = agreement.filter(is_stable) else {
        return Vec::new();
    };
    let lost = deficient(seen, leader);
    let healthy = leader
        .members
        .iter()
        .filter(|member| member.vote == Vote::Votes && !lost.contains_key(&member.id));
    let is_spare = |id: &u64| healthy.clone().filter(|other| other.id != *id).count() > servers / 2;
    leader.members.iter().map(|member| member.id).filter(is_spare).collect()
}

/// Says which servers may be restarted now.
fn advice(seen: &[ServerReply], agreement: Option<Agreement>) -> String {
    if is_data_at_risk(seen) {
        return "DATA AT RISK: act on the alarms above before you restart any server.\n".to_owned();
    }
    let Some(Agreement { leader, .. }) = agreement.filter(Agreement::is_majority) else {
        return "Do not stop any server now. Start the servers that are down.\n".to_owned();
    };
    let spare = may_restart(seen, agreement);
    let names: Vec<String> = spare.iter().map(|id| format!("n{id}")).collect();
    wrapped(&match spare.len() {
        0 => "Do not stop any server now: the cluster could lose quorum.".to_owned(),
        all if all == leader.members.len() => "Any one server may be restarted now.".to_owned(),
        _ => format!(
            "Only {} may be restarted now: the others are needed for a majority.",
            names.join(" or ")
        ),
    })
}

fn wrapped(text: &str) -> String {
    textwrap::fill(text, textwrap::Options::new(100).subsequent_indent("    ")) + "\n"
}

/// Tells of a server's latest consistency check, if it has found all states equal.
fn equal_states(server: &ServerReply) -> Option<String> {
    let Comparison { index, servers, .. } = server.status.as_ref().ok()?.comparison.as_ref()?;
    let are_equal = servers.iter().all(|server| server.digest.is_some() && !server.differs);
    are_equal.then(|| format!("All servers had the same state at index {index}.\n"))
}

/// Returns a table of the other members, as the leader sees them.
fn followers(seen: &[ServerReply], leader: &Status) -> String {
    let others: Vec<_> = leader.members.iter().filter(|member| member.id != leader.id).collect();
    if others.is_empty() {
        return String::new();
    }
    let mut table = output::table(&["id", "last heard", "match", "lag", "state"], &[1, 2, 3]);
    let deficient = deficient(seen, leader);
    for member in others {
        let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), output::count);
        let state = deficient.get(&member.id).copied();
        let vote = match member.vote {
            Vote::Votes => "",
            Vote::Learns => ", learner",
            Vote::Leaves => ", leaving",
        };
        table.add_row(vec![
            format!("n{}", member.id),
            member.last_heard_ms.map_or_else(|| "never".to_owned(), ago),
            number(member.match_index),
            number(member.lag),
            state.unwrap_or_else(|| word(member.replication)).to_owned() + vote,
        ]);
    }
    format!("\nFollowers, as seen by n{}:\n{}", leader.id, output::lines(&table))
}

/// Formats the time since an event.
fn ago(milliseconds: u64) -> String {
    match milliseconds {
        0..1000 => format!("{milliseconds} ms"),
        1000..120_000 => format!("{}.{} s", milliseconds / 1000, milliseconds % 1000 / 100),
        120_000..7_200_000 => format!("{} min", milliseconds / 60_000),
        _ => format!("{} h", milliseconds / 3_600_000),
    }
}

fn table(seen: &[ServerReply]) -> String {
    let columns =
        ["id", "address", "role", "term", "leader", "last", "commit", "applied", "snapshot", "log"];
    let mut table = output::table(&columns, &[3, 5, 6, 7, 8, 9]);
    // After a restore, four whole indexes do not fit into a line.
    let long = statuses(seen).flat_map(indexes).filter(|index| *index >= 1_000_000_000_000);
    let base = long.min().map(|least| least - least % 1_000_000);
    let short = |index: u64| {
        base.and_then(|base| index.checked_sub(base))
            .map_or_else(|| index.to_string(), |rest| format!("+{rest}"))
    };
    for server in seen {
        let id = server.id.map_or_else(|| "?".to_owned(), |id| format!("n{id}"));
        let mut row = vec![id, server.address.to_string(), server.role().to_owned()];
        if let Ok(status) = &server.status {
            row.push(status.term.to_string());
            row.push(status.leader.map_or_else(|| "-".to_owned(), |id| format!("n{id}")));
            row.extend(indexes(status).map(short));
            row.push(output::bytes(status.log_bytes));
        } else {
            row.extend(["-"; 7].map(str::to_owned));
        }
        table.add_row(row);
    }
    let legend =
        base.map(|base| format!("Indexes with + are relative to {}.\n", output::count(base)));
    output::lines(&table) + &legend.unwrap_or_default()
}

/// Returns the indexes of the last, the committed and the applied entry and of the snapshot.
pub(crate) fn indexes(status: &Status) -> [u64; 4] {
    [status.last_index, status.commit_index, status.applied_index, status.snapshot_index]
}

/// Says which versions the servers run that have answered.
fn versions(seen: &[ServerReply]) -> String {
    let mut servers = BTreeMap::<_, Vec<_>>::new();
    for status in statuses(seen) {
        servers.entry(&status.program_version).or_default().push(format!("n{}", status.id));
    }
    let line = |(version, names): (_, Vec<_>)| {
        wrapped(&format!("Version {version} runs on {}.", names.join(", ")))
    };
    servers.into_iter().map(line).collect()
}

fn summary(seen: &[ServerReply], agreement: Option<Agreement>) -> String {
    let mut out = "\n".to_owned() + &versions(seen);
    for server in seen {
        if let Err(error) = &server.status {
            let _ = writeln!(out, "{}: {}", server.name(), reason(server, error));
        }
    }
    for Refused { server, by, reason } in refusals(seen) {
        out += &wrapped(&format!("n{by} rejects n{server}: {reason}"));
    }
    out.extend(alarms(seen).map(|alarm| wrapped(&alarm.message)));
    out.extend(crate::cluster::leader(seen).and_then(equal_states));
    let Some(Agreement { leader: leading, agreeing, servers }) = agreement else {
        return out + "NO LEADER: no reachable server is the leader.\n";
    };
    let (leader, term) = (leading.id, leading.term);
    for status in statuses(seen).filter(|status| status.role == "leader" && status.id != leader) {
        let _ = writeln!(out, "n{} is a stale leader from term {}", status.id, status.term);
    }
    if statuses(seen).any(|status| status.id == leader && status.changing_members) {
        out += "A membership change is in progress.\n";
    }
    for status in statuses(seen) {
        if let Some(target) = status.transfer_to {
            let _ = writeln!(out, "n{} is transferring leadership to n{target}.", status.id);
        }
        if status.draining {
            let _ = writeln!(out, "n{} is draining and will avoid leadership.", status.id);
        }
        if status.in_contact == Some(false) && status.leader.is_some() {
            let _ = writeln!(out, "n{} has not heard from its leader recently.", status.id);
        }
    }
    let verdict = if agreeing > servers / 2 { "" } else { "NO MAJORITY: " };
    let _ = writeln!(out, "{verdict}n{leader} leads term {term}; {agreeing} of {servers} agree.");
    let lost = deficient(seen, leading);
    if !lost.is_empty() {
        let healthy = servers.saturating_sub(lost.len());
        let lost = in_words(&lost);
        let _ = writeln!(out, "REDUNDANCY LOST: {healthy} of {servers} voters healthy; {lost}.");
    }
    out
}

/// Returns the reason why a server did not answer, without the server's address, which the reader
/// already knows.
pub(crate) fn reason(server: &ServerReply, error: &Error) -> String {
    let text = match error {
        Error::Unavailable { reason, .. } => reason.clone(),
        error => error.to_string(),
    };
    let address = format!("{}: ", server.address);
    text.strip_prefix(&address).unwrap_or(&text).to_owned()
}

fn json<'s>(seen: &'s [ServerReply], agreement: Option<Agreement>) -> Json<'s> {
    let servers = seen.iter().map(|server| JsonServer {
        address: server.address.to_string(),
        id: server.id,
        status: server.status.as_ref().ok(),
        error: server.status.as_ref().err().map(|error| reason(server, error)),
    });
    Json {
        leader: agreement.map(|agreement| agreement.leader.id),
        term: agreement.map(|agreement| agreement.leader.term),
        redundant: is_redundant(seen, agreement),
        data_at_risk: is_data_at_risk(seen),
        may_restart: may_restart(seen, agreement),
        findings: alarms(seen).collect(),
        majority_agrees: agreement.is_some_and(|agreement| agreement.is_majority()),
        servers: servers.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_kv::api::{AlarmKind, Member, Replication};

    fn server(id: u64, role: &str, term: u64, leader: Option<u64>) -> ServerReply {
        let leads = role == "leader";
        let member = |other: u64| {
            let followed = leads && other != id;
            Member {
                id: other,
                peer_address: format!("127.0.0.1:720{other}"),
                client_address: format!("127.0.0.1:710{other}"),
                vote: Vote::Votes,
                match_index: followed.then_some(123_456_789),
                next_index: followed.then_some(123_456_790),
                lag: followed.then_some(0),
                last_heard_ms: (other != id).then_some(12),
                refused: None,
                refuses: None,
                replication: followed.then_some(Replication::Current),
            }
        };
        let status = Status {
            id,
            cluster: "dev".to_owned(),
            role: role.to_owned(),
            term,
            leader,
            in_contact: (role == "follower").then_some(true),
            transfer_to: None,
            draining: false,
            last_index: 123_456_789,
            durable_index: 123_456_789,
            commit_index: 123_456_789,
            applied_index: 123_456_789,
            snapshot_index: 123_456_000,
            log_bytes: 123_456_789,
            uptime_ms: 5,
            program_version: "0".to_owned(),
            changing_members: false,
            members: (1..=3).map(member).collect(),
            ..Status::default()
        };
        let address = format!("http://127.0.0.1:710{id}").parse().expect("an address");
        ServerReply { address, id: Some(id), status: Ok(status) }
    }

    fn silent(id: u64) -> ServerReply {
        let reason = "connection refused".to_owned();
        let error = Error::Unavailable { waited: Duration::ZERO, reason };
        ServerReply { status: Err(error), ..server(id, "", 0, None) }
    }

    /// Returns the answers of three servers without any failure.
    fn healthy() -> [ServerReply; 3] {
        let follower = |id| server(id, "follower", 3, Some(1));
        [server(1, "leader", 3, Some(1)), follower(2), follower(3)]
    }

    /// Returns the entry for `member` in the answer of server `of`.
    fn member(seen: &mut [ServerReply], of: usize, member: usize) -> &mut Member {
        &mut seen[of - 1].status.as_mut().expect("it answers").members[member - 1]
    }

    fn told(seen: &[ServerReply]) -> (String, bool) {
        let agreement = Agreement::of(seen);
        (report(seen, agreement), is_healthy(seen, agreement))
    }

    #[test]
    fn a_majority_must_agree() {
        let led = [server(1, "leader", 3, Some(1)), server(2, "follower", 3, Some(1)), silent(3)];
        let agreement = Agreement::of(&led).expect("a leader");
        assert!(agreement.is_majority());
        assert_eq!((agreement.leader.id, agreement.agreeing, agreement.servers), (1, 2, 3));

        let alone = [server(1, "leader", 3, Some(1)), silent(2), silent(3)];
        assert!(!Agreement::of(&alone).expect("a leader").is_majority());
        let (text, redundant) = told(&alone);
        assert!(text.contains("NO MAJORITY") && !redundant, "{text}");

        let old = [server(1, "leader", 3, Some(1)), server(2, "follower", 4, None), silent(3)];
        assert!(!Agreement::of(&old).expect("a leader").is_majority());

        let two = [
            server(1, "leader", 3, Some(1)),
            server(2, "leader", 4, Some(2)),
            server(3, "follower", 4, Some(2)),
        ];
        let agreement = Agreement::of(&two).expect("a leader");
        assert!(agreement.is_majority() && agreement.leader.id == 2);
        assert!(summary(&two, Some(agreement)).contains("n1 is a stale leader from term 3"));
        assert_eq!(Agreement::of(&[silent(1)]), None);
    }

    #[test]
    fn an_upgrade_shows_and_costs_no_redundancy() {
        let mut seen = healthy();
        seen[1].status.as_mut().expect("it answers").program_version = "1".to_owned();
        let (text, redundant) = told(&seen);
        assert!(
            text.contains("Version 0 runs on n1, n3.\nVersion 1 runs on n2.\n") && redundant,
            "{text}"
        );
    }

    #[test]
    fn a_transfer_a_drain_and_a_lost_contact_are_told() {
        let mut seen = healthy();
        seen[0].status.as_mut().expect("it answers").transfer_to = Some(2);
        seen[1].status.as_mut().expect("it answers").draining = true;
        seen[2].status.as_mut().expect("it answers").in_contact = Some(false);
        let (text, redundant) = told(&seen);
        let lines = [
            "n1 is transferring leadership to n2.",
            "n2 is draining and will avoid leadership.",
            "n3 has not heard from its leader recently.",
        ];
        assert!(text.contains(&lines.join("\n")) && redundant, "{text}");
    }

    #[test]
    fn a_server_that_lost_its_data_and_is_refused_costs_the_redundancy() {
        let mut seen = healthy();
        let lost = "n3 has been here with another data directory: either two servers have one id, or \
                    n3 has lost its data, and then it could vote twice";
        *member(&mut seen, 1, 3) = Member {
            match_index: Some(123_000_000),
            lag: Some(456_789),
            last_heard_ms: Some(83_456),
            refused: Some(lost.to_owned()),
            replication: Some(Replication::Refused),
            ..member(&mut seen, 1, 3).clone()
        };
        // The refused server reports the same refusal.
        member(&mut seen, 3, 1).refuses = Some(lost.to_owned());
        let (text, redundant) = told(&seen);
        assert!(!redundant);
        assert_eq!(text, GOLDEN);
        assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    }

    const GOLDEN: &str = "\x20id address               role     term leader      last    commit   applied  snapshot      log
 n1 http://127.0.0.1:7101 leader      3 n1     123456789 123456789 123456789 123456000 123.5 MB
 n2 http://127.0.0.1:7102 follower    3 n1     123456789 123456789 123456789 123456000 123.5 MB
 n3 http://127.0.0.1:7103 follower    3 n1     123456789 123456789 123456789 123456000 123.5 MB

Followers, as seen by n1:
 id last heard       match     lag state
 n2      12 ms 123,456,789       0 current
 n3     83.4 s 123,000,000 456,789 refused

Version 0 runs on n1, n2, n3.
n1 rejects n3: n3 has been here with another data directory: either two servers have one id, or n3
    has lost its data, and then it could vote twice
n1 leads term 3; 3 of 3 agree.
REDUNDANCY LOST: 2 of 3 voters healthy; n3 is refused.
Only n3 may be restarted now: the others are needed for a majority.
";

    #[test]
    fn every_member_must_do_its_part() {
        let (text, redundant) = told(&healthy());
        assert!(redundant && !text.contains("REDUNDANCY"), "{text}");
        let states = [
            (Some(Replication::Behind), "n2 is behind"),
            (Some(Replication::Silent), "n2 is silent"),
            (Some(Replication::Snapshot), "n2 is being sent a snapshot"),
            (None, "n2 is unknown"),
        ];
        for (state, words) in states {
            let mut seen = healthy();
            member(&mut seen, 1, 2).replication = state;
            let (text, redundant) = told(&seen);
            let words = format!("REDUNDANCY LOST: 2 of 3 voters healthy; {words}.");
            assert!(!redundant && text.contains(&words), "{text}");
        }
    }

    #[test]
    fn a_server_that_learns_neither_counts_nor_costs_the_redundancy() {
        let mut seen = healthy();
        *member(&mut seen, 1, 3) = Member {
            vote: Vote::Learns,
            replication: Some(Replication::Behind),
            ..member(&mut seen, 1, 3).clone()
        };
        let (text, redundant) = told(&seen);
        assert!(redundant && text.contains("behind, learner\n"), "{text}");
        assert!(text.contains("n1 leads term 3; 2 of 2 agree."), "{text}");
    }

    #[test]
    fn a_server_that_was_removed_costs_no_redundancy_and_one_that_does_not_answer_does() {
        let mut seen = Vec::from(healthy());
        let mut removed = server(4, "follower", 3, None);
        let status = removed.status.as_mut().expect("it answers");
        status.members[0].refuses = Some("n4 was removed from the cluster".to_owned());
        seen.push(removed);
        let (text, redundant) = told(&seen);
        assert!(redundant && text.contains("n1 rejects n4: n4 was removed"), "{text}");
        seen[2] = silent(3);
        let (text, redundant) = told(&seen);
        assert!(!redundant && text.contains("n3 is unreachable."), "{text}");
    }

    #[test]
    fn a_refusal_between_two_followers_counts() {
        let mut seen = healthy();
        member(&mut seen, 2, 3).refused = Some("why".to_owned());
        let (text, redundant) = told(&seen);
        assert!(!redundant && text.contains("n2 rejects n3: why\n"), "{text}");
        assert!(text.contains("2 of 3 voters healthy; n3 is refused."), "{text}");
    }

    #[test]
    fn who_is_at_odds_with_the_leader_makes_nobody_else_deficient() {
        let mut seen = healthy();
        let differ = || Some("the members differ".to_owned());
        for healthy in [1, 2] {
            member(&mut seen, healthy, 3).refused = differ();
            member(&mut seen, healthy, 3).refuses = differ();
        }
        let (text, redundant) = told(&seen);
        assert!(!redundant && text.contains("n3 rejects n2: the members differ\n"), "{text}");
        assert!(text.contains("2 of 3 voters healthy; n3 is refused."), "{text}");
    }

    #[test]
    fn the_table_fits() {
        let table = table(&[server(1, "leader", 123, Some(1)), silent(2)]);
        assert!(table.lines().all(|line| line.chars().count() <= 100), "{table}");
        assert!(table.contains("unreachable"), "{table}");
    }

    #[test]
    fn the_table_fits_after_a_restore() {
        let mut seen = healthy();
        let status = seen[0].status.as_mut().expect("it answers");
        for index in [
            &mut status.last_index,
            &mut status.commit_index,
            &mut status.applied_index,
            &mut status.snapshot_index,
        ] {
            *index = 98_765_432_000_007;
        }
        let table = table(&seen);
        assert!(table.lines().all(|line| line.len() <= 100) && table.contains(" +7 "), "{table}");
    }

    #[test]
    fn a_server_may_be_restarted_if_a_majority_does_its_part_without_it() {
        let spare = |seen: &[ServerReply]| may_restart(seen, Agreement::of(seen));
        let mut seen = healthy();
        assert_eq!(spare(&seen), [1, 2, 3]);
        seen[1].status.as_mut().expect("it answers").applied_index = 0;
        assert_eq!(spare(&seen), [2], "it restores");
        seen[2].status.as_mut().expect("it answers").findings.push(Alarm {
            server: 1,
            kind: AlarmKind::Differs,
            message: String::new(),
        });
        assert!(spare(&seen).is_empty());
    }

    #[test]
    fn exactly_the_alarms_about_data_fail_the_status_and_withhold_the_advice_to_restart() {
        use AlarmKind::*;
        let about_data = [
            WentBack,
            Differs,
            Disputed,
            SplitBrain,
            Fenced,
            DiskDamaged,
            SnapshotDamaged,
            SnapshotFailed,
            LogFull,
            Other,
        ];
        for kind in
            about_data.into_iter().chain([Stranger, Moved, LowSpace, Slow, SlowDisk, CommitStalled])
        {
            let mut seen = healthy();
            // In a split brain, the server need not be a member.
            seen[2].status.as_mut().expect("it answers").findings.push(Alarm {
                server: 7,
                kind,
                message: String::new(),
            });
            let ((text, is_healthy), is_harmless) = (told(&seen), !about_data.contains(&kind));
            let may_restart = !json(&seen, Agreement::of(&seen)).may_restart.is_empty();
            let verdicts = [is_healthy, may_restart, text.contains("may be restarted")];
            assert_eq!(verdicts, [is_harmless; 3], "{kind:?}: {text}");
        }
    }

    #[test]
    fn a_server_of_another_cluster_does_not_pass_for_a_member() {
        let mut seen = Vec::from(healthy());
        seen.insert(0, server(2, "leader", 9, Some(2)));
        seen[0].status.as_mut().expect("it answers").cluster = "test".to_owned();
        crate::cluster::set_other_clusters_aside(&mut seen);
        let (text, redundant) = told(&seen);
        assert!(redundant && text.contains("n2 of cluster \"test\""), "{text}");
    }
}
