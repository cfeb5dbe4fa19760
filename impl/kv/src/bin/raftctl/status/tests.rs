//! What `raftctl status` says about made-up answers of three servers.

use super::*;
use raft_kv::api::Member;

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

fn raise(seen: &mut [ServerReply], server: u64, kind: AlarmKind) {
    let alarm = Alarm { server, kind, message: String::new() };
    seen[2].status.as_mut().expect("it answers").findings.push(alarm);
}

#[test]
fn an_alarm_fails_the_status_if_it_is_about_now_and_withholds_restarts_if_they_can_harm() {
    use AlarmKind::*;
    let risky =
        [Differs, Disputed, Normalised, SplitBrain, Fenced, DiskDamaged, SnapshotDamaged, Other];
    let wrong = [SnapshotFailed, LogFull, CommitStalled];
    let harmless = [WentBack, Stranger, Moved, LowSpace, Slow, SlowDisk];
    for kind in [&risky[..], &wrong, &harmless].concat() {
        let mut seen = healthy();
        // In a split brain, the server need not be a member.
        raise(&mut seen, 7, kind);
        let (text, is_healthy) = told(&seen);
        assert_eq!(is_healthy, harmless.contains(&kind), "{kind:?}: {text}");
        let may_restart = !json(&seen, Agreement::of(&seen)).may_restart.is_empty();
        assert_eq!(
            [may_restart, text.contains("may be restarted")],
            [!risky.contains(&kind); 2],
            "{kind:?}: {text}"
        );
    }
}

#[test]
fn damage_fails_the_status_until_its_server_says_that_it_is_repaired() {
    let is_healthy_with = |damaged| {
        let mut seen = healthy();
        raise(&mut seen, 3, AlarmKind::DiskDamaged);
        seen[2].status.as_mut().expect("it answers").damaged = damaged;
        told(&seen).1
    };
    assert_eq!([Some(true), None, Some(false)].map(is_healthy_with), [false, false, true]);
}

#[test]
fn full_disks_fail_the_status_and_may_be_enlarged_one_by_one() {
    let mut seen = healthy();
    seen[0].status.as_mut().expect("it answers").no_space = Some("full".to_owned());
    assert!(!told(&seen).1);
    for id in [2, 3] {
        member(&mut seen, 1, id).replication = Some(Replication::Behind);
        raise(&mut seen, id as u64, AlarmKind::LowSpace);
    }
    assert_eq!(may_restart(&seen, Agreement::of(&seen)), [1, 2, 3]);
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
