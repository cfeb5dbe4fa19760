//! The ends of a server: it is joined, dropped, or removed from its cluster.

use std::sync::Arc;

use raft_core::{Bytes, NodeId};
use raft_node::{Address, MemberChange};
use raft_testing::wait_for;

use super::bank::{Call, Failure, Shared};
use super::cluster::{Cluster, block_on};
use crate::support::ONE;

/// Returns whether the node has anything of the state machine or of its views.
fn is_held(cluster: &Cluster, id: NodeId) -> bool {
    Arc::strong_count(&cluster.banks[&id].shared) > 1
}

#[test]
fn join_ends_a_snapshot_and_leaves_nothing_of_the_program_in_the_node() {
    let mut cluster = Cluster::tuned(1, |options| options.bounds.snapshot_rate = 256 << 10);
    cluster.commit(b"move");
    let (handle, bank) = (cluster.handle(ONE).clone(), cluster.banks[&ONE].clone());
    bank.lock().is_endless = true;
    block_on(handle.take_snapshot());
    wait_for("the snapshot", || bank.lock().is_writing.then_some(()));
    handle.adjust_space(move |space| {
        drop(bank.lock());
        space
    });
    cluster.stop(ONE).unwrap();
    assert!(!is_held(&cluster, ONE));
    drop(handle);
}

#[test]
fn a_leader_that_is_dropped_is_gone_and_can_be_started_again_at_once() {
    let mut cluster = Cluster::of(3);
    let leader = cluster.commit(b"move");
    cluster.nodes.remove(&leader);
    assert!(!is_held(&cluster, leader));
    cluster.start(leader);
    let states = cluster.states();
    assert_eq!(states, [states[0]; 3]);
}

#[test]
fn a_node_runs_as_long_as_a_handle_is_left() {
    let mut cluster = Cluster::of(1);
    let handle = cluster.nodes.remove(&ONE).unwrap().handle;
    wait_for("an answer", || block_on(handle.propose(Bytes::from("move"))).ok());
    drop(handle);
    assert!(!is_held(&cluster, ONE));
}

#[test]
fn a_node_that_is_joined_runs_without_any_handle_until_it_fails() {
    let mut cluster = Cluster::of(1);
    cluster.commit(b"move");
    cluster.stop(ONE).unwrap();
    // It applies the command again when it has been elected.
    let trap = Some((Call::Apply, Failure::Error));
    *cluster.banks[&ONE].lock() = Shared { trap, ..Shared::default() };
    cluster.start(ONE);
    assert!(cluster.nodes.remove(&ONE).unwrap().join().is_err());
}

fn change(cluster: &Cluster, change: &MemberChange) {
    let makes = |id: &NodeId| block_on(cluster.handle(*id).change_member(change.clone())).is_ok();
    wait_for("the change", || cluster.nodes.keys().copied().find(makes));
}

#[test]
fn a_server_that_is_removed_knows_it_also_after_a_restart() {
    let (mut cluster, learner) = (Cluster::of(3), NodeId(4));
    cluster.create(learner);
    let address = Address { peer: cluster.address(learner), client: String::new() };
    change(&cluster, &MemberChange::Add { server: learner, address });
    cluster.states();
    let follower = NodeId(cluster.commit(b"move").0 % 3 + 1);
    for server in [learner, follower] {
        let knows = |it: &Cluster| it.handle(server).members().have_removed(server).then_some(());
        assert_eq!(knows(&cluster), None);
        change(&cluster, &MemberChange::Remove { server });
        wait_for("its knowledge", || knows(&cluster));
        cluster.stop(server).unwrap();
        cluster.start(server);
        wait_for("its knowledge after a restart", || knows(&cluster));
    }
}
