//! What only a server asks of its store: the check in the background, and the care for room.

use std::fs;
use std::ops::{ControlFlow, Range};

use raft_core::Term;
use tempfile::TempDir;

use super::*;
use crate::command::Operation;

fn open(dir: &TempDir) -> Result<(KvStore, Option<Check>), StoreError> {
    KvStore::open_checking(OsDirectory::at(dir.path()).unwrap(), 64 << 10, 0)
}

fn file(dir: &TempDir) -> PathBuf {
    dir.path().join("state.redb")
}

/// Gives keys values of this length, or deletes them if it is 0.
fn set(store: &mut KvStore, keys: Range<u32>, length: usize) {
    for key in keys {
        let (key, value) =
            (Bytes::from(format!("{key:04}").as_str()), Bytes::from(vec![b'v'; length]));
        let operation =
            if length == 0 { Operation::Delete { key } } else { Operation::Put { key, value } };
        let payload =
            Payload::Command(Command { request: None, operation }.encode().unwrap().into());
        store.apply(store.applied().next(), &[Entry { term: Term(1), payload }]).unwrap();
    }
}

fn filled() -> (TempDir, KvStore) {
    let dir = tempfile::tempdir().unwrap();
    let (mut store, _) = open(&dir).unwrap();
    set(&mut store, 0..100, 30_000);
    store.sync().unwrap();
    (dir, store)
}

fn snapshot(store: &KvStore) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.snapshot().unwrap().write_to(&mut bytes).unwrap();
    bytes
}

fn run(check: Option<Check>) -> Result<bool, StoreError> {
    check.unwrap().run(|_| ControlFlow::Continue(()))
}

#[test]
fn a_sound_file_passes_the_check_whatever_the_store_writes_meanwhile() {
    let (closed, mut store) = filled();
    // With a view, the engine has lists of pages to free.
    let view = store.snapshot().unwrap();
    set(&mut store, 0..300, 3000);
    store.sync().unwrap();
    set(&mut store, 0..50, 9000);
    let killed = tempfile::tempdir().unwrap();
    fs::copy(file(&closed), file(&killed)).unwrap();
    drop((view, store));
    for dir in [closed, killed] {
        let (mut store, check) = open(&dir).unwrap();
        for length in [0, 2000, 40_000, 3500, 0] {
            set(&mut store, 0..150, length);
            store.sync().unwrap();
        }
        assert!(run(check).unwrap());
    }
}

#[test]
fn a_file_in_which_the_check_finds_a_changed_bit_is_refused_until_it_is_removed() {
    let (dir, store) = filled();
    drop(store);
    let mut bytes = fs::read(file(&dir)).unwrap();
    let values = bytes.chunks_mut(4096).filter(|page| page == &[b'v'; 4096]);
    values.step_by(100).for_each(|page| page[7] ^= 1);
    fs::write(file(&dir), bytes).unwrap();
    let (store, check) = open(&dir).expect("opening does not verify the values");
    let view = store.snapshot().unwrap();
    let early = std::thread::spawn(move || view.write_to(&mut io::sink()));
    assert!(matches!(run(check), Err(StoreError::Damaged { .. })));
    early.join().unwrap().expect_err("the damage gets into no snapshot");
    drop(store);
    assert!(matches!(open(&dir), Err(StoreError::Damaged { .. })));
    fs::remove_file(file(&dir)).unwrap();
    assert!(open(&dir).is_ok());
    assert!(open(&dir).is_ok());
}

#[test]
fn a_check_that_is_ended_early_finds_no_damage() {
    let (dir, store) = filled();
    let state = snapshot(&store);
    drop(store);
    for reads in [0, 1, 50] {
        let (_store, check) = open(&dir).unwrap();
        let count = AtomicU64::new(0);
        let pace = move |_| {
            if count.fetch_add(1, Ordering::Relaxed) < reads {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        };
        assert!(!check.unwrap().run(pace).unwrap());
    }
    let (mut store, check) = open(&dir).unwrap();
    store.restore(store.applied(), &mut state.as_slice()).unwrap();
    assert!(!run(check).unwrap());
    assert_eq!(snapshot(&store), state);
}

#[test]
fn the_store_knows_the_length_of_its_next_snapshot() {
    let empty = snapshot(&open(&tempfile::tempdir().unwrap()).unwrap().0).len();
    let knows =
        |store: &KvStore| store.usage.lock().bytes == (snapshot(store).len() - empty) as u64;
    let (dir, mut store) = filled();
    let (index, earlier) = (store.applied(), snapshot(&store));
    set(&mut store, 90..110, 7);
    set(&mut store, 0..20, 0);
    assert!(knows(&store));
    // Without a sync, the number in the file is out of date, as after an earlier release.
    drop(store);
    let (mut store, check) = open(&dir).unwrap();
    run(check).unwrap();
    assert!(knows(&store));
    store.restore(index, &mut earlier.as_slice()).unwrap();
    assert!(knows(&store));
}

#[test]
fn a_compaction_waits_for_views_and_then_gives_the_room_of_deleted_values_back() {
    let (dir, mut store) = filled();
    set(&mut store, 0..95, 0);
    let (state, view) = (snapshot(&store), store.snapshot().unwrap());
    let mut compacted = || {
        store.usage.lock().wants_compaction = true;
        store.sync().unwrap();
        file(&dir).metadata().unwrap().len() < 1 << 20
    };
    assert!(!compacted());
    drop(view);
    assert!(compacted());
    assert_eq!(snapshot(&store), state);
}

#[test]
fn a_state_that_makes_room_for_a_restored_one_is_not_read_as_empty() {
    let (dir, mut store) = filled();
    let (index, state) = (store.applied(), snapshot(&store));
    store.usage.lock().lacks_room_for_two = true;
    store.restore(index, &mut &state[..1000]).expect_err("it stops half way");
    assert!(file(&dir).metadata().unwrap().len() < 2 << 20);
    assert!(store.reader().get(b"0001").is_err());
    store.restore(index, &mut state.as_slice()).unwrap();
    assert!(store.reader().get(b"0001").unwrap().is_some());
    store.sync().unwrap();
    drop(store);
    assert_eq!(snapshot(&KvStore::open(dir.path(), 0).unwrap()), state);
}
