//! Tests of the monitor alone, whose caller plays the connections.

use raft_core::{Config, LeaderStability, Limits, Membership, Paper};

use super::*;
use crate::decisions::lifecycle::Participation;
use crate::decisions::replica::timers::Timing;
use crate::messages::wire::HEADER;
use crate::types::Bounds;

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const ROUND: ComparisonId = ComparisonId { index: Index(9), id: 1 };

fn report(start: u64, started_with: u64, applied: u64) -> HealthReport {
    let (started_with, applied) = (Index(started_with), Index(applied));
    HealthReport { start, started_with, applied, ..HealthReport::default() }
}

fn with_digest(checksum: u32, order: Order) -> HealthReport {
    let digest = Some((ROUND, Digest::Known { length: 1, checksum }));
    HealthReport { digest, order, ..HealthReport::default() }
}

fn body(report: &HealthReport) -> Vec<u8> {
    let mut frame = Vec::new();
    report.encode(&mut frame);
    frame.split_off(HEADER)
}

fn connected_to_two() -> Monitor {
    let mut monitor = Monitor::default();
    monitor.set_connected(TWO, true);
    monitor
}

fn replica() -> Replica {
    let config = Config::new(ONE, [ONE, TWO].into(), Limits::default(), LeaderStability::off());
    let node = Node::boot(&Paper, config).unwrap();
    Replica::new(node, Timing::default(), Bounds::default(), Duration::ZERO, 1, None)
}

/// Returns the kinds of the alarms at a time.
fn kinds_at(monitor: &mut Monitor, now: Duration) -> Vec<&'static str> {
    let mut replica = replica();
    monitor.pass_reports(now, &mut replica);
    monitor.advance(now, &mut replica, |_| Links::default());
    monitor
        .status(now, &replica, &Links::default())
        .1
        .iter()
        .map(|(_, it)| it.kind().name())
        .collect()
}

/// Lets server `own` compare its report with those of the servers that are up.
fn compare(monitor: &mut Monitor, own: NodeId, voters: &[u64], reports: &[(NodeId, HealthReport)]) {
    monitor.peers = PeerReports::default();
    for (id, report) in reports.iter().filter(|(id, _)| *id != own) {
        monitor.set_connected(*id, true);
        monitor.receive_report(*id, HealthReport::decode(&body(report)).unwrap());
    }
    let own = (own, &reports.iter().find(|(id, _)| *id == own).unwrap().1);
    let members = Membership::of_voters(voters.iter().copied().map(NodeId).collect());
    let Monitor { consistency, peers, alarms, .. } = monitor;
    let comparison = consistency.compare(Duration::ZERO, own, &members, peers, alarms.stored());
    alarms.follow_consistency_check(own, &members, peers, comparison.unwrap());
}

/// Returns the servers that differ and those that are reordered, as the first one sees them.
fn accused(states: [(u32, Order); 3]) -> [Vec<u64>; 2] {
    let reports = states.map(|(checksum, order)| with_digest(checksum, order));
    let mut monitor = Monitor::default();
    compare(&mut monitor, ONE, &[1, 2, 3], &(1..).map(NodeId).zip(reports).collect::<Vec<_>>());
    let alarms = monitor.status(Duration::ZERO, &replica(), &Links::default()).1;
    [false, true].map(|is_order| {
        let of_kind = alarms.iter().filter(|it| matches!(it.1, Alarm::OrderDiffers(_)) == is_order);
        of_kind.map(|(id, _)| id.0).collect()
    })
}

/// Returns the alarms of server 1 after consistency checks. Each has the checksums of servers 1 to 3, with 0 for one
/// that is down.
fn alarms_after(rounds: &[[u32; 3]], two_copied_from: Option<u64>) -> Vec<(u64, Alarm)> {
    let mut monitor = Monitor::default();
    monitor.compare_regularly();
    for checksums in rounds {
        let report = |(id, checksum): (NodeId, &u32)| {
            let copied_from = two_copied_from.filter(|_| id == TWO).map(NodeId);
            (id, HealthReport { copied_from, ..with_digest(*checksum, Order::InDigest) })
        };
        let up = (1..).map(NodeId).zip(checksums).filter(|it| *it.1 > 0);
        compare(&mut monitor, ONE, &[1, 2, 3], &up.map(report).collect::<Vec<_>>());
    }
    monitor.stored_alarms().differing.iter().map(|(id, alarm)| (id.0, alarm.clone())).collect()
}

#[test]
fn a_report_expires_three_seconds_after_the_monitor_has_seen_it() {
    let mut monitor = connected_to_two();
    monitor.receive_report(TWO, report(1, 0, 0));
    for (seconds, is_fresh) in [(100, true), (102, true), (103, false)] {
        kinds_at(&mut monitor, Duration::from_secs(seconds));
        assert_eq!(monitor.peers.report(TWO).is_some(), is_fresh);
    }
}

#[test]
fn the_alarm_about_damage_lasts_ten_minutes_and_that_about_a_reverted_disk_a_week() {
    let mut monitor = connected_to_two();
    monitor.alarms.note_disk_damage("a file".to_owned());
    monitor.alarms.note_went_back(TWO);
    let mut after = |minutes| kinds_at(&mut monitor, Duration::from_mins(minutes));
    assert_eq!(after(9), ["disk_damaged", "went_back"]);
    assert_eq!([after(10), after(7 * 24 * 60 - 1)], [["went_back"]; 2]);
    assert!(after(7 * 24 * 60).is_empty());
}

#[test]
fn a_server_that_is_alone_or_removed_keeps_its_verdict_but_not_a_dispute() {
    let keeps = |alarm: Alarm, voter| {
        let stored = StoredAlarms { differing: [(TWO, alarm)].into(), ..StoredAlarms::default() };
        let mut monitor =
            Monitor { alarms: Alarms::new(Duration::ZERO, stored), ..Monitor::default() };
        compare(&mut monitor, TWO, &[voter], &[(TWO, with_digest(7, Order::InDigest))]);
        monitor.stored_alarms().differing.contains_key(&TWO)
    };
    for voter in [2, 3] {
        assert!(keeps(Alarm::Differs(Index(1)), voter) && !keeps(Alarm::Disputed(Index(1)), voter));
    }
}

#[test]
fn a_removed_server_that_has_stopped_dialling_still_shows_why_its_peers_refuse_it() {
    let refusal_with = |fence| {
        let mut replica = replica();
        replica.set_participation(Participation::None, Some(fence));
        let (status, _) = Monitor::default().status(Duration::ZERO, &replica, &Links::default());
        status.peers[&TWO].refuses.clone()
    };
    let why = refusal_with(Fence::Removed("two:1".into())).expect("a refusal");
    assert!(why.starts_with("n1 was removed from the cluster. Stop it."), "{why}");
    assert_eq!(refusal_with(Fence::Rival("two:1".into())), None);
}

#[test]
fn a_state_may_go_back_at_a_start_and_a_log_may_not() {
    let mut monitor = connected_to_two();
    for told in [report(1, 0, 40), report(1, 0, 50), report(2, 50, 10)] {
        monitor.receive_report(TWO, told);
    }
    assert!(!monitor.alarms.went_back(TWO));
    monitor.receive_report(TWO, report(3, 9, 60));
    assert!(monitor.alarms.went_back(TWO));
}

#[test]
fn a_server_has_applied_what_it_says_unless_it_restores() {
    let mut monitor = connected_to_two();
    let has = |monitor: &Monitor, index| monitor.peers.has_applied(TWO, Index(index));
    assert!(!has(&monitor, 1));
    monitor.receive_report(TWO, report(1, 0, 50));
    assert!(has(&monitor, 50) && !has(&monitor, 51));
    monitor.receive_report(TWO, HealthReport { restores: true, ..report(1, 0, 50) });
    assert!(!has(&monitor, 50));
}

#[test]
fn a_server_and_its_copy_do_not_outvote_an_independent_one() {
    assert_eq!(alarms_after(&[[7, 7, 8]], None), [(3, Alarm::Differs(ROUND.index))]);
    assert_eq!(
        alarms_after(&[[7, 7, 8]], Some(1)),
        [1, 2, 3].map(|id| (id, Alarm::Disputed(ROUND.index)))
    );
}

#[test]
fn a_copy_does_not_erase_a_dispute_while_the_other_side_is_down() {
    let disputed = [1, 3].map(|id| (id, Alarm::Disputed(ROUND.index)));
    assert_eq!(alarms_after(&[[7, 0, 8], [7, 7, 0]], Some(1)), disputed);
    assert_eq!(alarms_after(&[[7, 0, 8], [7, 7, 7]], Some(1)), []);
}

#[test]
fn an_earlier_release_sees_only_a_digest_that_it_can_compare() {
    for (order, is_seen) in [(Order::InDigest, true), (Order::Unknown, false)] {
        let seen: HealthReport = postcard::from_bytes(&body(&with_digest(1, order))[1..]).unwrap();
        assert_eq!(seen.digest != Some((ROUND, Digest::Missing)), is_seen);
    }
}

#[test]
fn a_digest_is_compared_only_with_those_of_its_kind() {
    let (old, new) = (Order::InDigest, Order::Unknown);
    assert_eq!(accused([(1, new), (2, old), (2, old)]), [[0; 0]; 2]);
    assert_eq!(accused([(1, new), (1, new), (2, old)]), [[0; 0]; 2]);
    assert_eq!(accused([(1, new), (2, new), (2, new)]), [vec![1], vec![]]);
}

#[test]
fn an_order_is_compared_only_between_equal_values_with_the_same_lists() {
    let state = |checksum, basis, hash| (checksum, Order::Known { basis, hash });
    let usual = state(1, 1, 1);
    assert_eq!(accused([usual, usual, state(1, 1, 2)]), [vec![], vec![3]]);
    assert_eq!(accused([usual, state(1, 1, 2), state(1, 2, 3)]), [vec![], vec![1, 2]]);
    assert_eq!(accused([usual, usual, state(2, 1, 2)]), [vec![3], vec![]]);
}
