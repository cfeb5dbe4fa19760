//! Recoveries and restores on simulated disks, and the clusters that grow from them.

use std::sync::Arc;

use checked_raft::disk::Directory;
use checked_raft::node::RecoveryMode;
use checked_raft::node::internal::{backup, force_new_cluster};
use checked_raft::{BackupError, Index, NodeError, NodeId, Replicated};
use raft_core::Node;
use raft_node_core::startup::{Startup, check_identity, start_with_sessions};
use raft_node_core::{Call, Reply};
use raft_testbed::disk::Disk;
use raft_testbed::server::startup;
use raft_testing::{by_tier, seeds};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::fleet::{Fleet, named};
use super::{Journal, SECOND};

const FIRST: NodeId = NodeId(1);

/// The simulation keeps a list of all indexes, so its gap is small.
const BEHIND_GAP: Index = Index(10_000);

fn data(disk: &Disk) -> Arc<dyn Directory> {
    disk.root().directory("node").unwrap()
}

fn start(disk: &Disk, startup: &Startup) -> Result<(Node, Vec<u64>), NodeError> {
    check_identity(&data(disk), &startup.identity)?;
    let (machine, reader) = Journal::open(disk.root()).unwrap();
    let node = start_with_sessions(&data(disk), startup, machine, 1000)?.node;
    Ok((node, Journal::read(&reader, ()).unwrap()))
}

/// Returns what power losses during the work can leave of a disk.
fn interrupted(disk: &Disk, seed: u64, work: impl FnOnce()) -> Vec<Disk> {
    let mut random = SmallRng::seed_from_u64(seed);
    disk.record();
    work();
    let moments = disk.recorded();
    assert!(moments.len() > 10);
    moments.iter().map(|it| it.after_power_loss(|| random.random())).collect()
}

/// Returns a cluster that has had faults, and its journal.
fn used_fleet(seed: u64) -> (Fleet, Vec<u64>) {
    let mut fleet = Fleet::new(3, 3, seed);
    (0..60).for_each(|_| fleet.turn_with_faults());
    fleet.settle();
    fleet.run.call(FIRST, &named(0)).unwrap();
    let journal = fleet.judge();
    (fleet, journal)
}

/// Lets empty servers join the new history under faults. It has to keep the journal and the sessions.
fn grow(mut fleet: Fleet, disk: Disk, kept: &[u64]) {
    // The messages of the former history are lost.
    fleet.run.pass(SECOND);
    fleet.take_acknowledged();
    fleet.run.cluster.begin_new_history(FIRST, disk).unwrap();
    (0..60).for_each(|_| fleet.turn_with_faults());
    assert!(fleet.judge().starts_with(kept));
    let is_new = [0, 1].map(|number| match fleet.run.call(fleet.pods[2].id, &named(number)) {
        Ok(Reply::IndexedAnswer(index, _)) => index > BEHIND_GAP,
        other => panic!("{other:?}"),
    });
    assert_eq!(is_new, [false, true]);
}

#[test]
fn a_recovery_happens_whole_or_not_at_all_and_a_cluster_grows_from_it() {
    for seed in seeds(by_tier([3, 20])) {
        let (mut fleet, journal) = used_fleet(seed);
        (0..10).for_each(|_| fleet.turn_with_faults());
        fleet.crash(0);
        (1..3).for_each(|place| fleet.wipe(place));
        let host = fleet.run.cluster.host(FIRST);
        let (disk, startup, mut kept) = (host.disk.clone(), startup(&host.setup, seed), Vec::new());
        for left in interrupted(&disk, seed, || {
            force_new_cluster(
                &data(&disk),
                &startup.identity,
                &startup.config,
                startup.seed,
                RecoveryMode::GapAtStart(|_| BEHIND_GAP, Vec::new()),
            )
            .unwrap();
            kept = start(&disk, &startup).unwrap().1;
        }) {
            let (node, found) = start(&left, &startup).unwrap();
            if node.log != host.left.log {
                assert_eq!(
                    (node.log.last_index(), node.membership.members(), &found),
                    (BEHIND_GAP, [FIRST].into(), &kept)
                );
            }
        }
        assert!(kept.starts_with(&journal));
        grow(fleet, disk, &kept);
    }
}

#[test]
fn a_restore_is_whole_or_does_not_start_and_a_cluster_grows_from_it() {
    for seed in seeds(by_tier([3, 20])) {
        let ((mut former, journal), mut bytes) = (used_fleet(seed), Vec::new());
        former.run.call(FIRST, &Call::Snapshot).unwrap();
        backup::write(
            &*data(&former.run.cluster.host(FIRST).disk),
            "simulated",
            1,
            Index(1),
            &mut bytes,
        )
        .unwrap();

        let (mut fleet, disk) = (Fleet::new(1, 3, seed), Disk::default());
        fleet.crash(0);
        let startup = startup(&fleet.run.cluster.host(FIRST).setup, seed);
        let restore = |disk: &Disk, version| {
            backup::restore(&data(disk), &startup, None, version, &mut &*bytes, |_| BEHIND_GAP)
        };
        assert!(matches!(restore(&disk, 0), Err(BackupError::LaterVersion(1))));
        for left in interrupted(&disk, seed, || assert!(restore(&disk, 1).is_ok())) {
            match start(&left, &startup) {
                // It would start empty, which is right only if the restore has not begun.
                Err(NodeError::NoData { .. }) => {
                    assert!(data(&left).list().unwrap().iter().all(|it| it == "seat-lock"));
                }
                Err(NodeError::UnfinishedData { .. })
                    if !data(&left).contains("snapshots").unwrap() =>
                {
                    assert!(restore(&left, 1).is_ok());
                }
                Err(NodeError::UnfinishedData { .. }) => {}
                started => assert_eq!(started.unwrap().1, journal),
            }
        }
        grow(fleet, disk, &journal);
    }
}
