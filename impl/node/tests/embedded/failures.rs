//! A state machine that fails once.

use raft_core::{Bytes, NodeId};
use raft_node::{Alarm, NodeError};
use raft_testing::wait_for;

use super::bank::{Call, Failure};
use super::cluster::{Cluster, block_on};
use crate::support::{ONE, THREE};

const BOTH: [Failure; 2] = [Failure::Error, Failure::Panic];

/// Sets a trap, and repeats what leads into it until the server has stopped. Asserts that its state machine was left
/// alone since, and that the servers are equal after its restart.
#[track_caller]
fn assert_survives(
    mut cluster: Cluster,
    server: NodeId,
    trap: (Call, Failure),
    provoke: impl Fn(&Cluster),
) {
    cluster.banks[&server].lock().trap.get_or_insert(trap);
    wait_for("the end of the server", || {
        provoke(&cluster);
        cluster.status(server).is_none().then_some(())
    });
    let end = cluster.stop(server).unwrap_err();
    assert!(end.to_string().contains("a passing fault"), "{trap:?}: {end}");
    let mut calls = cluster.banks[&server].lock().calls_after_failure.take().unwrap();
    // A view works on another thread than its state machine, so the next call may have begun.
    calls.retain(|call| trap.0 != Call::WriteTo || *call == Call::Sync);
    assert_eq!(calls, [], "{trap:?}");
    cluster.banks[&server].lock().trap = None;
    cluster.start(server);
    let states = cluster.states();
    assert_eq!(states, [states[0]; 3], "{trap:?}");
    assert_eq!(states[0].from, -states[0].to);
}

/// Returns three servers that have applied something and not synced it, and their leader.
fn warm(is_slow: bool) -> (Cluster, NodeId) {
    let cluster = Cluster::of(3);
    cluster.banks.values().for_each(|bank| bank.lock().is_slow = is_slow);
    cluster.states();
    let leader = cluster.commit(b"warm");
    (cluster, leader)
}

fn command(cluster: &Cluster) {
    cluster.commit(b"move");
}

#[test]
fn half_a_command_is_never_stored_whether_it_runs_inline_or_on_its_thread() {
    for (failure, is_slow) in BOTH
        .into_iter()
        .flat_map(|it| [(it, false), (it, true)])
        .take(raft_testing::by_tier([2, 4]))
    {
        let (cluster, leader) = warm(is_slow);
        assert_survives(cluster, leader, (Call::Apply, failure), command);
    }
}

#[test]
fn a_panic_in_applied_is_the_last_call() {
    for is_slow in [false, true] {
        let (cluster, leader) = warm(is_slow);
        assert_survives(cluster, leader, (Call::Applied, Failure::Panic), command);
    }
}

#[test]
fn a_failure_on_the_way_to_a_snapshot_is_the_last_call() {
    let panics = [Call::Snapshot, Call::Index, Call::WriteTo].map(|call| (call, Failure::Panic));
    for trap in panics
        .into_iter()
        .chain([(Call::Snapshot, Failure::Error)])
        .take(raft_testing::by_tier([1, 4]))
    {
        let (cluster, leader) = warm(false);
        assert_survives(cluster, leader, trap, |it| {
            block_on(it.handle(leader).take_snapshot());
        });
    }
}

#[test]
fn a_failed_view_for_a_consistency_check_is_the_last_call() {
    let (cluster, leader) = warm(false);
    assert_survives(cluster, leader, (Call::Snapshot, Failure::Error), |it| {
        it.nodes.values().for_each(|node| node.handle.compare_states());
    });
}

#[test]
fn a_failed_sync_is_not_repeated() {
    for failure in BOTH {
        let (cluster, leader) = warm(false);
        assert_survives(cluster, leader, (Call::Sync, failure), |it| {
            it.handle(leader).sync_state();
        });
    }
}

#[test]
fn half_a_restored_snapshot_is_never_stored() {
    for failure in BOTH {
        let mut cluster = Cluster::tuned(3, |options| options.bounds.compaction_patience = 0);
        cluster.stop(THREE).unwrap();
        cluster.states();
        cluster.nodes.keys().for_each(|id| cluster.compact(*id));
        cluster.banks[&THREE].lock().trap = Some((Call::Restore, failure));
        cluster.start(THREE);
        assert_survives(cluster, THREE, (Call::Restore, failure), |_| {});
    }
}

#[test]
fn a_snapshot_that_its_view_fails_to_write_is_tried_again_with_an_alarm() {
    let cluster = Cluster::of(1);
    cluster.commit(b"move");
    cluster.banks[&ONE].lock().trap = Some((Call::WriteTo, Failure::Error));
    let index = block_on(cluster.handle(ONE).take_snapshot()).unwrap();
    let alarm = (ONE, Alarm::SnapshotFailed("a passing fault".to_owned()));
    let has_alarm = || cluster.handle(ONE).alarms().contains(&alarm);
    wait_for("the alarm", || cluster.status(ONE).filter(|_| has_alarm()));
    wait_for("the snapshot", || cluster.status(ONE).filter(|it| it.snapshot_index >= index));
    assert!(!has_alarm());
}

#[test]
fn the_panic_of_a_command_names_its_index() {
    let mut cluster = Cluster::of(1);
    let index = cluster.states()[0].applied.next();
    cluster.banks[&ONE].lock().trap = Some((Call::Apply, Failure::Panic));
    block_on(cluster.handle(ONE).propose(Bytes::from("move"))).unwrap_err();
    let Err(NodeError::Panicked(reason)) = cluster.stop(ONE) else { panic!("another end") };
    assert!(reason.ends_with(&format!("at the entry of index {index}")), "{reason}");
}
