//! Servers that start, that are slow, or whose disks are full, and what the others make of that.

use raft_core::{Index, NodeId};
use raft_kv::command::{Command, Operation};
use raft_node::{Bounds, Members, NodeHandle};
use raft_node_core::decisions::replica::Replica;
use raft_simulation::cluster::host::Survives;
use raft_simulation::cluster::{Cluster, Options, Span};
use tokio::sync::{mpsc, watch};

use crate::snapshots::write_for;
use crate::support::{SECOND, propose, put};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);

/// Returns three servers, of which the first one leads.
fn cluster_within(bounds: Bounds) -> Cluster {
    let mut cluster = Cluster::new(Options { bounds, ..Options::new(3, 1) }).unwrap();
    write_for(&mut cluster, SECOND);
    cluster.transfer(Some(ONE));
    write_for(&mut cluster, SECOND);
    assert_eq!(cluster.leaders(), [ONE]);
    cluster
}

fn cluster() -> Cluster {
    cluster_within(Bounds::default())
}

fn replica(cluster: &Cluster, id: NodeId) -> &Replica {
    &cluster.running(id).unwrap().replica
}

fn handle(cluster: &Cluster, id: NodeId) -> NodeHandle {
    let handle = NodeHandle::new(mpsc::channel(1).0, watch::channel(Members::default()).1);
    handle.update_from(replica(cluster, id), cluster.now());
    handle
}

/// Lets a second pass, and returns the handle of the leader.
fn leader(cluster: &mut Cluster) -> NodeHandle {
    cluster.run_for(SECOND).unwrap();
    handle(cluster, cluster.leaders()[0])
}

#[test]
fn a_server_has_caught_up_when_it_has_applied_what_was_committed_and_stays_so() {
    for stopped in [&[THREE][..], &[ONE, TWO, THREE]] {
        let mut cluster = cluster();
        for id in stopped {
            cluster.crash(*id, Survives::All).unwrap();
        }
        write_for(&mut cluster, SECOND);
        cluster.set_machine_stalls(THREE, true);
        for id in stopped {
            cluster.start(*id).unwrap();
        }
        write_for(&mut cluster, SECOND);
        assert!(!replica(&cluster, THREE).has_caught_up());
        cluster.set_machine_stalls(THREE, false);
        write_for(&mut cluster, SECOND);
        cluster.network.isolate(THREE, true);
        write_for(&mut cluster, SECOND);
        assert!(replica(&cluster, THREE).has_caught_up());
    }
}

#[test]
fn the_fittest_follower_takes_over() {
    for trouble in [Cluster::set_machine_stalls, Cluster::set_disk_full, Cluster::drain] {
        let mut cluster = cluster();
        trouble(&mut cluster, TWO, true);
        write_for(&mut cluster, SECOND / 2);
        let elections = cluster.checks().elections;
        cluster.transfer(None);
        write_for(&mut cluster, SECOND);
        assert_eq!(cluster.leaders(), [THREE]);
        assert_eq!(cluster.checks().elections, elections + 1);
    }
}

#[test]
fn a_drained_server_takes_over_if_no_other_can_and_only_on_request() {
    let mut cluster = cluster();
    cluster.set_machine_stalls(TWO, true);
    cluster.drain(THREE, true);
    write_for(&mut cluster, 2 * SECOND);
    let elections = cluster.checks().elections;
    cluster.drain(ONE, true);
    write_for(&mut cluster, SECOND);
    cluster.transfer(None);
    write_for(&mut cluster, SECOND);
    assert_eq!(cluster.leaders(), [THREE]);
    assert_eq!(cluster.checks().elections, elections + 1);
}

#[test]
fn a_server_that_could_answer_no_client_does_not_take_over_even_by_name() {
    let mut cluster = cluster();
    let elections = cluster.checks().elections;
    for stalls in [true, false] {
        cluster.set_machine_stalls(TWO, stalls);
        write_for(&mut cluster, 2 * SECOND);
        cluster.transfer(Some(TWO));
        write_for(&mut cluster, SECOND);
        assert_eq!(cluster.checks().elections == elections, stalls);
    }
}

#[test]
fn a_leader_whose_state_machine_stalls_transfers_leadership() {
    let mut cluster = cluster();
    cluster.set_machine_stalls(ONE, true);
    write_for(&mut cluster, 2 * SECOND);
    assert!(matches!(cluster.leaders()[..], [TWO | THREE]));
}

#[test]
fn a_leader_stays_if_a_command_is_slow_on_every_server() {
    let mut cluster = cluster();
    let elections = cluster.checks().elections;
    for id in [ONE, TWO, THREE] {
        cluster.set_machine_stalls(id, true);
    }
    propose(&mut cluster, &put("key", "value"));
    // The followers are twice as fast, which may be chance.
    for slow in [&[TWO, THREE][..], &[ONE]] {
        cluster.run_for(SECOND * 3 / 2).unwrap();
        for id in slow {
            cluster.set_machine_stalls(*id, false);
        }
    }
    cluster.run_for(SECOND).unwrap();
    assert_eq!((cluster.leaders(), cluster.checks().elections), (vec![ONE], elections));
}

#[test]
fn a_slow_follower_neither_takes_nor_is_sent_more_than_its_bound() {
    // An eighth of that is fifty values.
    let mut cluster = cluster_within(Bounds { log_bytes: 800_000, ..Bounds::default() });
    cluster.set_machine_stalls(TWO, true);
    let sent = cluster.counters.bytes;
    write_for(&mut cluster, 10 * SECOND);
    let status = replica(&cluster, TWO).status(cluster.now());
    assert!(status.last_index.since(status.applied_index) <= 52, "{status:?}");
    assert!(cluster.counters.bytes - sent < 400_000);
    cluster.set_machine_stalls(TWO, false);
    cluster.run_for(SECOND).unwrap();
    assert_eq!(cluster.host(TWO).reference.applied, cluster.host(ONE).reference.applied);
}

#[test]
fn the_state_may_grow_while_a_majority_has_space() {
    let mut cluster = cluster();
    cluster.set_disk_full(ONE, true);
    assert_eq!(leader(&mut cluster).claim_space(1), Ok(()), "another server leads");
    cluster.crash(THREE, Survives::All).unwrap();
    cluster.run_for(3 * SECOND).unwrap();
    assert_eq!(leader(&mut cluster).claim_space(1).unwrap_err().server, ONE);
    cluster.set_disk_full(ONE, false);
    let handle = leader(&mut cluster);
    let claims = [(); 2].map(|()| handle.claim_space(1 << 37).is_ok());
    assert_eq!(claims, [true, false], "claims add up");
}

/// Returns a cluster that has gone on without its second server, whose disk is full.
fn with_a_full_follower() -> Cluster {
    let mut cluster = cluster();
    cluster.set_disk_full(TWO, true);
    write_for(&mut cluster, 2 * SECOND);
    cluster
}

fn last(cluster: &Cluster, id: NodeId) -> Index {
    replica(cluster, id).status(cluster.now()).last_index
}

#[test]
fn a_full_follower_gets_no_entries_while_a_majority_goes_on_under_any_leader() {
    let mut cluster = with_a_full_follower();
    let before = last(&cluster, TWO);
    for leader in [THREE, ONE, THREE] {
        cluster.transfer(Some(leader));
        write_for(&mut cluster, 2 * SECOND);
        assert_eq!(cluster.leaders(), [leader]);
        assert_eq!(last(&cluster, TWO), before);
    }
    assert!(handle(&cluster, TWO).awaits_space());
}

#[test]
fn a_full_follower_catches_up_when_it_has_space_or_a_commit_needs_it() {
    let events: [fn(&mut Cluster); 4] = [
        |cluster| cluster.set_disk_full(TWO, false),
        |cluster| cluster.set_disk_full(THREE, true),
        |cluster| cluster.network.isolate(THREE, true),
        // Its conditions still arrive, and say that it has space.
        |cluster| cluster.network.set_cut(ONE, THREE, true),
    ];
    for event in events {
        let mut cluster = with_a_full_follower();
        event(&mut cluster);
        write_for(&mut cluster, 2 * SECOND);
        cluster.run_for(2 * SECOND).unwrap();
        assert_eq!(cluster.leaders(), [ONE]);
        assert_eq!(last(&cluster, TWO), last(&cluster, ONE));
        assert!(!handle(&cluster, TWO).awaits_space());
    }
}

#[test]
fn followers_that_are_all_full_get_entries_without_delay() {
    let mut cluster = cluster();
    for id in [TWO, THREE] {
        cluster.set_disk_full(id, true);
    }
    cluster.run_for(SECOND).unwrap();
    write_for(&mut cluster, SECOND / 2);
    assert_eq!([TWO, THREE].map(|id| last(&cluster, id)), [last(&cluster, ONE); 2]);
}

#[test]
fn a_follower_with_little_space_gets_a_long_batch_in_parts() {
    let mut cluster = with_a_full_follower();
    for _ in 0..6 {
        cluster.propose(ONE, put("k", vec![0_u8; 600_000])).unwrap();
    }
    cluster.run_for(SECOND).unwrap();
    // That is enough for two of these values at a time.
    cluster.set_free_space(TWO, Some(16 << 20));
    cluster.run_for(3 * SECOND).unwrap();
    assert_eq!(last(&cluster, TWO), last(&cluster, ONE));
}

#[test]
fn a_snapshot_that_has_no_space_is_taken_when_there_is_some() {
    let mut cluster = cluster_within(Bounds { snapshot_log_bytes: 50_000, ..Bounds::default() });
    for full in [true, false] {
        cluster.set_disk_full(TWO, full);
        write_for(&mut cluster, 3 * SECOND);
        assert_eq!(replica(&cluster, TWO).status(cluster.now()).snapshot_index.0 == 0, full);
    }
}

#[test]
fn servers_take_their_snapshots_in_turns() {
    let mut cluster = cluster_within(Bounds { snapshot_log_bytes: 60_000, ..Bounds::default() });
    // A snapshot takes five times as long.
    cluster.options.disk = Span(SECOND / 12, SECOND / 12);
    let mut counts = [0; 4];
    for _ in 0..100 {
        write_for(&mut cluster, SECOND / 10);
        let storing = |id: &NodeId| cluster.running(*id).unwrap().storing.is_some();
        counts[cluster.ids().filter(storing).count()] += 1;
    }
    assert!(counts[1] > 20 && counts[2..] == [0, 0], "{counts:?}");
}

#[test]
fn a_follower_without_space_is_offered_a_smaller_snapshot_after_deletes() {
    let mut cluster = cluster_within(Bounds { compaction_patience: 10_000, ..Bounds::default() });
    let compacts = |cluster: &mut Cluster| {
        cluster.run_for(SECOND).unwrap();
        cluster.take_snapshot(ONE);
        cluster.run_for(SECOND).unwrap();
        replica(cluster, ONE).status(cluster.now()).log_bytes == 0
    };
    cluster.network.isolate(THREE, true);
    cluster.set_disk_full(THREE, true);
    write_for(&mut cluster, SECOND);
    assert!(compacts(&mut cluster));
    cluster.network.heal();
    let delete = Command { request: None, operation: Operation::Delete { key: "k0".into() } };
    cluster.propose(ONE, delete.encode().unwrap().into()).unwrap();
    assert!(compacts(&mut cluster));
}
