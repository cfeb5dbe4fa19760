//! Fencing, consistency checks and alarms, among crashes and partitions.

use checked_raft::node::SkippedElection;
use checked_raft::{Alarm, CallError, NodeId};
use raft_node_core::Call;
use raft_node_core::decisions::lifecycle::{Fence, Participation};
use raft_testbed::cluster::Options;
use raft_testbed::cluster::host::Survives;
use raft_testing::by_tier;
use rand::RngExt;

use super::{MS, Run, SECOND, command};

fn comparing(seed: u64) -> Run {
    let mut options = Options::new(3, seed);
    options.bounds.compaction_patience = 0;
    let mut run = Run::new(options);
    run.cluster.compare_states_regularly();
    run
}

fn diverge(run: &Run, server: NodeId) {
    run.cluster.running(server).unwrap().reader.write().unwrap().1.push('!');
}

fn fence(run: &mut Run, server: NodeId) {
    run.cluster.set_participation(server, Participation::None, Some(Fence::Rival("there".into())));
}

fn kinds(run: &Run, server: NodeId) -> Vec<(NodeId, &'static str)> {
    run.cluster.alarms(server).iter().map(|(id, alarm)| (*id, alarm.kind().name())).collect()
}

fn skipped(run: &Run, server: NodeId) -> Option<SkippedElection> {
    run.cluster.running(server).unwrap().replica.overview().skipped_election
}

/// Lets a minute pass with commands, crashes, partitions, snapshots and fences, and then ends the faults.
fn shake(run: &mut Run, mut at_each_turn: impl FnMut(&Run)) {
    let heal = |run: &mut Run| {
        run.cluster.network.heal();
        for id in run.cluster.ids() {
            run.cluster.start(id).unwrap();
            run.cluster.set_participation(id, Participation::Full, None);
        }
    };
    for number in 0..600 {
        let id = NodeId(run.random.random_range(1..=3));
        run.cluster.request(id, &command(number, 0, 0)).unwrap();
        match run.random.random_range(0..120) {
            0 => run.cluster.crash(id, Survives::Anything).unwrap(),
            1 => run.cluster.network.isolate(id, true),
            2 => fence(run, id),
            3 => run.cluster.set_participation(id, Participation::Following, None),
            4..8 => run.cluster.take_snapshot(id),
            8..20 => heal(run),
            _ => {}
        }
        run.pass(100 * MS);
        at_each_turn(run);
    }
    heal(run);
    run.pass(25 * SECOND);
}

#[test]
fn equal_states_raise_no_alarm_about_a_state_and_all_other_alarms_clear() {
    for seed in raft_testing::seeds(by_tier([2, 8, 300])) {
        let mut run = comparing(seed);
        shake(&mut run, |run| {
            let mut alarms = run.cluster.ids().flat_map(|id| kinds(run, id));
            assert_eq!(
                alarms.find(|(_, kind)| ["differs", "disputed", "went_back"].contains(kind)),
                None
            );
        });
        assert_eq!(run.cluster.ids().flat_map(|id| kinds(&run, id)).next(), None);
    }
}

#[test]
fn a_diverged_leader_is_named_by_all_gives_way_and_serves_no_read_even_after_a_restart() {
    let mut run = comparing(1);
    let [diverged, ..] = run.servers::<3>();
    diverge(&run, diverged);
    // The consistency check has to pause a batch at its index.
    for number in 0..300 {
        (0..5).for_each(|_| _ = run.cluster.request(diverged, &command(number, 0, 0)).unwrap());
        run.pass(50 * MS);
    }
    for id in run.cluster.ids() {
        assert_eq!(kinds(&run, id), [(diverged, "differs")]);
    }
    assert!(matches!(run.cluster.leaders()[..], [leader] if leader != diverged));
    run.cluster.crash(diverged, Survives::All).unwrap();
    run.cluster.start(diverged).unwrap();
    diverge(&run, diverged);
    assert_eq!(run.call(diverged, &Call::Read), Err(CallError::Differs));
}

#[test]
fn the_alarm_about_a_state_clears_when_the_state_is_equal_again() {
    let mut run = comparing(1);
    let [leader, follower, _] = run.servers();
    diverge(&run, follower);
    run.pass(12 * SECOND);
    assert!(matches!(run.cluster.alarms(leader)[..], [(_, Alarm::Differs(_))]));
    run.cluster.running(follower).unwrap().reader.write().unwrap().1.clear();
    run.pass(12 * SECOND);
    assert_eq!(run.cluster.alarms(leader), []);
    assert!(run.call(follower, &Call::Read).is_ok());
}

#[test]
fn a_fenced_leader_commits_nothing_even_if_it_votes_alone() {
    let mut run = Run::new(Options::new(1, 1));
    fence(&mut run, NodeId(1));
    assert!(matches!(run.call(NodeId(1), &command(1, 0, 0)), Err(CallError::Fenced(_))));
    assert!(run.cluster.propose(NodeId(1), "a command".into()).is_err());
}

#[test]
fn a_fenced_follower_takes_no_entry_and_says_why_it_starts_no_election() {
    let mut run = Run::new(Options::new(3, 1));
    let [leader, fenced, _] = run.servers();
    fence(&mut run, fenced);
    let before = run.node(fenced).log.last();
    run.call(leader, &command(1, 0, 0)).unwrap();
    run.pass(10 * SECOND);
    assert_eq!(run.node(fenced).log.last(), before);
    assert_eq!(skipped(&run, fenced), Some(SkippedElection::Lifecycle));
}

#[test]
fn a_server_that_only_follows_gives_no_vote() {
    let mut run = Run::new(Options::new(3, 1));
    let [leader, following, _] = run.servers();
    run.cluster.set_participation(following, Participation::Following, None);
    run.cluster.crash(leader, Survives::All).unwrap();
    run.pass(10 * SECOND);
    assert_eq!(run.cluster.leaders(), []);
    run.cluster.set_participation(following, Participation::Full, None);
    run.pass(2 * SECOND);
    assert_eq!((run.cluster.leaders().len(), skipped(&run, following)), (1, None));
}
