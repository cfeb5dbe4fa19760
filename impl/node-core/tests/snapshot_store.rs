//! Snapshots are complete or do not exist, and their contents match their names.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::time::Duration;

use proptest::prelude::*;
use raft_core::{
    Bytes, Config, Entry, Index, LeaderStability, Limits, LogPosition, LogWrite, Node, NodeId,
    Paper, Payload, PersistentState, Snapshot, Term, VoteRecord,
};
use raft_node_core::decisions::replica::effect::{IdleWorkers, ReplicaEffect};
use raft_node_core::decisions::replica::timers::Timing;
use raft_node_core::decisions::replica::{HOUSEKEEPING, Replica};
use raft_node_core::storage::directory::OsDirectory;
use raft_node_core::storage::snapshot_store::{SnapshotError, SnapshotName, SnapshotStore};
use raft_node_core::{Bounds, SnapshotView, StateMachineError};
use tempfile::TempDir;

struct View(Vec<u8>);

impl SnapshotView for View {
    fn index(&self) -> Index {
        Index(7)
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(out.write_all(&self.0)?)
    }
}

struct Broken;

impl SnapshotView for Broken {
    fn index(&self) -> Index {
        Index(8)
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        out.write_all(b"half of it")?;
        Err("the state cannot be read".into())
    }
}

fn store() -> (TempDir, SnapshotStore) {
    let directory = tempfile::tempdir().unwrap();
    let store = SnapshotStore::new(OsDirectory::at(directory.path()).unwrap(), 1 << 30);
    (directory, store)
}

fn path(directory: &TempDir, name: SnapshotName) -> PathBuf {
    directory.path().join(name.to_string())
}

fn data(length: usize) -> Vec<u8> {
    (0..length).map(|place| u8::try_from(place % 251).unwrap()).collect()
}

fn files(directory: &TempDir) -> Vec<String> {
    let names = std::fs::read_dir(directory.path()).unwrap();
    let mut names: Vec<String> =
        names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn what_was_stored_is_read() {
    let (directory, store) = store();
    let name = store.store(&View(data(3_000_000)), Term(2)).unwrap();
    assert_eq!(name.last_included, LogPosition { term: Term(2), index: Index(7) });
    assert_eq!(files(&directory), [name.to_string()]);
    let mut read = Vec::new();
    let mut reader = store.read(name).unwrap();
    reader.read_to_end(&mut read).unwrap();
    reader.finish().unwrap();
    assert!(read == data(3_000_000), "the bytes differ");
}

#[test]
fn a_snapshot_that_could_not_be_finished_is_not_there() {
    let (directory, store) = store();
    assert!(matches!(store.store(&Broken, Term(1)), Err(SnapshotError::StateMachine(_))));
    assert!(files(&directory).is_empty());
    // A crash leaves it.
    std::fs::write(directory.path().join("taking"), "half").unwrap();
    store.clean(None).unwrap();
    assert_eq!(files(&directory), [] as [&str; 0]);
}

#[test]
fn a_damaged_snapshot_is_not_used() {
    let (directory, store) = store();
    let name = store.store(&View(data(5000)), Term(1)).unwrap();
    let mut bytes = std::fs::read(path(&directory, name)).unwrap();
    bytes[1234] ^= 4;
    std::fs::write(path(&directory, name), &bytes).unwrap();
    assert!(matches!(store.verify(name), Err(SnapshotError::Damaged { .. })));
    std::fs::write(path(&directory, name), &bytes[..4000]).unwrap();
    assert!(matches!(store.open(name), Err(SnapshotError::Damaged { .. })));
    std::fs::remove_file(path(&directory, name)).unwrap();
    assert!(matches!(store.open(name), Err(SnapshotError::Io { .. })));
}

#[test]
fn the_current_snapshot_and_newer_ones_are_kept() {
    let (directory, store) = store();
    let current = store.store(&View(data(10)), Term(3)).unwrap();
    let at = |index| LogPosition { term: Term(3), index: Index(index) };
    let older = SnapshotName { last_included: at(6), ..current };
    let newer = SnapshotName { last_included: at(9), ..current };
    for other in [older, newer] {
        std::fs::copy(path(&directory, current), path(&directory, other)).unwrap();
    }
    std::fs::write(directory.path().join("notes.txt"), "not ours").unwrap();
    store.keep_only(current).unwrap();
    assert_eq!(files(&directory), ["notes.txt", &current.to_string(), &newer.to_string()]);
    store.clean(Some(current)).unwrap();
    assert_eq!(files(&directory), ["notes.txt", &current.to_string()]);
}

/// Receives one more byte of the snapshot at this index. Returns the number of bytes that were there.
fn continues(store: &SnapshotStore, index: u64) -> u64 {
    let name = format!("snapshot-{index}-1-100-00000000").parse().unwrap();
    let mut incoming = store.receive(name).unwrap();
    let here = incoming.length();
    incoming.add(here, b"x").unwrap();
    here
}

#[test]
fn the_parts_of_the_four_latest_transfers_are_kept() {
    let (_directory, store) = store();
    assert_eq!(
        [1, 2, 3, 4, 1, 5, 1, 2].map(|index| continues(&store, index)),
        [0, 0, 0, 0, 1, 0, 2, 0]
    );
}

#[test]
fn parts_that_nobody_will_continue_are_removed() {
    let (directory, store) = store();
    for index in [5, 6] {
        continues(&store, index);
    }
    store.remove_abandoned(Index(5), Duration::MAX).unwrap();
    assert_eq!(files(&directory), ["incoming-snapshot-6-1-100-00000000"]);
    store.remove_abandoned(Index(5), Duration::ZERO).unwrap();
    assert!(files(&directory).is_empty());
}

#[test]
fn a_snapshot_without_space_leaves_nothing_behind() {
    let (directory, store) = store();
    store.allow(1000);
    for length in [2000, 1 << 20] {
        assert!(store.store(&View(data(length)), Term(1)).unwrap_err().is_lack_of_space());
        assert!(files(&directory).is_empty());
    }
}

#[test]
fn a_part_stays_while_the_disk_has_no_space_for_the_rest() {
    let (_directory, store) = store();
    continues(&store, 1);
    let mut incoming = store.receive("snapshot-1-1-100-00000000".parse().unwrap()).unwrap();
    store.allow(0);
    assert!(incoming.add(1, b"x").unwrap_err().is_lack_of_space());
    store.allow(99);
    assert_eq!(continues(&store, 1), 1);
}

#[test]
fn a_broken_transfer_goes_on_where_it_was() {
    let (_from, source) = store();
    let (directory, target) = store();
    let bytes = data(10_000);
    let name = source.store(&View(bytes.clone()), Term(1)).unwrap();
    let mut incoming = target.receive(name).unwrap();
    assert_eq!(incoming.length(), 0);
    incoming.add(0, &bytes[..4000]).unwrap();
    drop(incoming);
    let mut incoming = target.receive(name).unwrap();
    assert_eq!(incoming.length(), 4000);
    assert!(matches!(incoming.add(5000, &bytes[5000..]), Err(SnapshotError::Damaged { .. })));
    incoming.add(4000, &bytes[4000..]).unwrap();
    incoming.finish().unwrap();
    target.verify(name).unwrap();
    assert_eq!(files(&directory), [name.to_string()]);
}

#[test]
fn a_part_that_is_longer_than_its_snapshot_is_received_anew() {
    let ((_from, source), (directory, target)) = (store(), store());
    let name = source.store(&View(data(1000)), Term(1)).unwrap();
    std::fs::write(directory.path().join(format!("incoming-{name}")), data(1001)).unwrap();
    let mut incoming = target.receive(name).unwrap();
    assert_eq!(incoming.length(), 0);
    incoming.add(0, &data(1000)).unwrap();
    incoming.finish().unwrap();
    target.verify(name).unwrap();
}

#[test]
fn what_arrives_damaged_is_thrown_away() {
    let (_from, source) = store();
    let (directory, target) = store();
    let name = source.store(&View(data(1000)), Term(1)).unwrap();
    let mut incoming = target.receive(name).unwrap();
    incoming.add(0, &vec![1; 1000]).unwrap();
    assert!(matches!(incoming.finish(), Err(SnapshotError::Damaged { .. })));
    assert_eq!(files(&directory), [] as [&str; 0]);
}

#[test]
fn only_the_newest_transfer_is_kept_if_it_needs_the_space() {
    let (directory, store) = store();
    continues(&store, 1);
    store.allow(99);
    let name = "snapshot-2-1-100-00000000".parse().unwrap();
    assert!(store.receive(name).unwrap_err().is_lack_of_space());
    assert_eq!(files(&directory), ["incoming-snapshot-2-1-100-00000000"]);
}

#[test]
fn a_handle_of_another_position_is_refused() {
    let name = SnapshotName {
        last_included: LogPosition { term: Term(1), index: Index(2) },
        length: 3,
        checksum: 4,
    };
    let snapshot = |index, handle| Snapshot {
        last_included_index: Index(index),
        last_included_term: Term(1),
        handle,
        membership: None,
    };
    assert_eq!(SnapshotName::of(&snapshot(2, name.handle())).unwrap(), name);
    assert!(SnapshotName::of(&snapshot(3, name.handle())).is_err());
    assert!(SnapshotName::of(&snapshot(2, Bytes::from("../../etc/passwd"))).is_err());
}

/// Returns a server that was started with a snapshot of this length and 100 kB of entries after the snapshot. It
/// refuses commands when the log takes `max` bytes.
fn restarted(length: u64, max: u64) -> Replica {
    let last_included = LogPosition { term: Term(1), index: Index(7) };
    let name = SnapshotName { last_included, length, checksum: 1 };
    let snapshot = Snapshot {
        last_included_index: Index(7),
        last_included_term: Term(1),
        handle: name.handle(),
        membership: None,
    };
    let command = Payload::Command(Bytes::from(vec![0; 1000]));
    let entries = vec![Entry { term: Term(1), payload: command }; 100];
    let mut state = PersistentState::default();
    state.write(&raft_core::Write {
        vote: Some(VoteRecord::new(Term(1), None)),
        log: Some(LogWrite::Install(snapshot)),
    });
    let append = LogWrite::Append { first: Index(8), entries };
    state.write(&raft_core::Write { vote: None, log: Some(append) });

    let config = Config {
        id: NodeId(1),
        voters: BTreeSet::from([NodeId(1)]),
        limits: Limits::default(),
        stability: LeaderStability::off(),
        variant: raft_core::Variant::default(),
    };
    let node = Node::restart(&Paper, config, state, Index(107)).unwrap();
    let bounds = Bounds { snapshot_log_bytes: 10_000, log_bytes: max, ..Bounds::default() };
    Replica::new(node, Timing::default(), bounds, Duration::ZERO, 1, None)
}

fn begins_snapshot(replica: &mut Replica, now: Duration) -> bool {
    replica.advance(now, false);
    let effects = replica.effects(now, IdleWorkers { disk: false, machine: false });
    effects.iter().any(|effect| matches!(effect, ReplicaEffect::TakeView))
}

fn takes_another(length: u64, max: u64) -> bool {
    begins_snapshot(&mut restarted(length, max), HOUSEKEEPING)
}

#[test]
fn the_pause_between_snapshots_that_do_not_fit_doubles_up_to_half_a_minute() {
    let (mut replica, mut attempts) = (restarted(0, 1 << 30), Vec::new());
    for now in (1..100).map(Duration::from_secs) {
        if begins_snapshot(&mut replica, now) {
            replica.snapshot_lacks_space(now);
            attempts.push(now.as_secs());
        }
    }
    assert_eq!(attempts, [1, 3, 7, 15, 31, 63, 95]);
}

#[test]
fn a_quarter_of_the_last_snapshot_is_waited_for_after_a_restart_too() {
    assert!(takes_another(300_000, 1 << 30));
    assert!(!takes_another(600_000, 1 << 30));
}

#[test]
fn a_large_snapshot_does_not_put_off_the_next_one_until_commands_are_refused() {
    assert!(takes_another(1 << 40, 200_000));
}

proptest! {
    #[test]
    fn a_name_is_never_a_path(text in "(snapshot-)?[0-9a-f./+ -]{0,40}") {
        if let Ok(name) = text.parse::<SnapshotName>() {
            prop_assert_eq!(name.to_string(), text.clone());
            prop_assert_eq!(PathBuf::from(&text).components().count(), 1);
        }
    }
}
