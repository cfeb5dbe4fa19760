//! What only a server asks of its store: the check of a file that is in use, and the care for room.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use raft_core::Term;
use raft_node_core::storage::directory::RandomAccessFile as _;
use redb::backends::InMemoryBackend;
use tempfile::TempDir;

use super::page::PAGE;
use super::page_check::{CheckedFile, DamageSignal};
use super::*;
use crate::command::{ClientId, Operation, RequestId};

fn open(dir: &TempDir) -> Result<(KvStore, Scrubber), StoreError> {
    KvStore::open_checking(OsDirectory::at(dir.path()).unwrap(), 64 << 10, 0)
}

fn file(dir: &TempDir) -> PathBuf {
    dir.path().join("state.redb")
}

fn apply(
    store: &mut KvStore,
    request: Option<RequestId>,
    operation: Operation,
) -> Result<Vec<Bytes>, StateMachineError> {
    let payload = Payload::Command(Command { request, operation }.encode().unwrap().into());
    store.apply(store.applied().next(), &[Entry { term: Term(1), payload }])
}

/// Gives keys values of this length, or deletes them if it is 0.
fn set(store: &mut KvStore, keys: Range<u32>, length: usize) {
    for key in keys {
        let (key, value) =
            (Bytes::from(format!("{key:04}").as_str()), Bytes::from(vec![b'v'; length]));
        let operation =
            if length == 0 { Operation::Delete { key } } else { Operation::Put { key, value } };
        apply(store, None, operation).unwrap();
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

fn run(check: &Scrubber) -> Result<(), StoreError> {
    check.advance(usize::MAX).map(drop)
}

/// Changes a bit in every copy of these bytes in the file.
fn damage(dir: &TempDir, bytes: &[u8]) {
    let (all, file) =
        (fs::read(file(dir)).unwrap(), fs::File::options().write(true).open(file(dir)));
    let (file, mut changed) = (file.unwrap(), false);
    for at in (0..all.len()).filter(|at| all[*at] == bytes[0] && all[*at..].starts_with(bytes)) {
        file.write_all_at(&[bytes[0] ^ 1], at as u64).unwrap();
        changed = true;
    }
    assert!(changed);
}

/// The only request of the session in [`marked`].
const REQUEST: RequestId = RequestId { client: ClientId(1), serial: 0x1122_3344_5566_7788 };

/// Returns a store in which a key, its value and a session are easy to find.
fn marked() -> (TempDir, KvStore) {
    let dir = tempfile::tempdir().unwrap();
    let (mut store, _) = open(&dir).unwrap();
    apply(&mut store, None, Operation::OpenSession).unwrap();
    let put = Operation::Put { key: "the key".into(), value: "the value".into() };
    apply(&mut store, Some(REQUEST), put).unwrap();
    set(&mut store, 0..60, 3000);
    store.sync().unwrap();
    (dir, store)
}

/// Returns a store that was opened after these bytes of [`marked`] were damaged.
fn damaged(bytes: &[u8]) -> (TempDir, KvStore, Scrubber) {
    let (dir, store) = marked();
    drop(store);
    damage(&dir, bytes);
    let (store, check) = open(&dir).expect("opening reads only a few pages");
    (dir, store, check)
}

#[track_caller]
fn assert_damaged<T: fmt::Debug, E: fmt::Display>(result: Result<T, E>) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains("state.redb is corrupt. Remove it"), "{error}");
}

#[test]
fn a_damaged_key_or_value_is_neither_served_nor_said_to_be_absent() {
    for bytes in ["the key", "the value"] {
        let (_dir, store, check) = damaged(bytes.as_bytes());
        assert!(store.reader().get(b"0001").unwrap().is_some() && check.verdict().is_ok());
        assert_damaged(store.reader().get(b"the key"));
        assert_damaged(check.verdict());
    }
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn a_read_that_finds_damage_wakes_whoever_waits_for_that() {
    let (_dir, store, check) = damaged(b"the value");
    let woken = Arc::new(Woken::default());
    let waker = Waker::from(woken.clone());
    let (mut waiting, mut context) = (pin!(check.damage()), Context::from_waker(&waker));
    assert!(waiting.as_mut().poll(&mut context).is_pending());
    store.reader().get(b"the key").unwrap_err();
    assert!(woken.0.load(Ordering::Relaxed));
    assert!(waiting.poll(&mut context).is_ready());
}

#[test]
fn no_command_is_applied_to_a_damaged_page() {
    let (key, value) = (|| Bytes::from("the key"), || Bytes::from("new"));
    for operation in [
        Operation::Append { key: key(), suffix: value() },
        Operation::CompareAndSet { key: key(), expected: None, value: value() },
        Operation::Delete { key: key() },
        // It would give its neighbour a new checksum.
        Operation::Put { key: "the key beside it".into(), value: value() },
    ] {
        assert_damaged(apply(&mut damaged(b"the value").1, None, operation));
    }
}

#[test]
fn a_damaged_session_answers_no_retry() {
    let (_dir, mut store, _) = damaged(&REQUEST.serial.to_le_bytes());
    assert_damaged(apply(&mut store, Some(REQUEST), Operation::Delete { key: "0001".into() }));
}

#[test]
fn damage_gets_into_no_snapshot() {
    for bytes in [b"the value".as_slice(), &REQUEST.serial.to_le_bytes()] {
        let (_dir, store, check) = damaged(bytes);
        assert!(store.snapshot().unwrap().write_to(&mut io::sink()).is_err());
        assert_damaged(check.verdict());
    }
}

#[test]
fn a_value_that_is_damaged_while_the_store_is_open_is_not_served() {
    let (closed, store) = marked();
    drop(store);
    let (checked, check) = open(&closed).unwrap();
    run(&check).unwrap();
    for (dir, store) in [marked(), (closed, checked)] {
        damage(&dir, b"the value");
        // The cache forgets the page.
        (0..60).for_each(|key| drop(store.reader().get(format!("{key:04}").as_bytes()).unwrap()));
        assert_damaged(store.reader().get(b"the key"));
    }
}

#[test]
fn a_commit_that_a_power_loss_has_torn_is_no_damage() {
    let (dir, store) = marked();
    // By default, the engine commits in one phase.
    let transaction = store.shared.database().begin_write().unwrap();
    transaction.open_table(state::DATA).unwrap().insert(&b"torn"[..], &b""[..]).unwrap();
    transaction.commit().unwrap();
    let after = tempfile::tempdir().unwrap();
    fs::copy(file(&dir), file(&after)).unwrap();
    damage(&after, b"torn");
    let (store, check) = open(&after).unwrap();
    run(&check).unwrap();
    assert_eq!(store.reader().get(b"torn").unwrap(), None);
}

fn in_memory(bytes: &[u8]) -> InMemoryBackend {
    let file = InMemoryBackend::new();
    file.set_len(bytes.len() as u64).unwrap();
    file.write(0, bytes).unwrap();
    file
}

/// Returns a file that no storage engine has opened.
fn unopened(dir: &TempDir, bytes: &[u8]) -> CheckedFile {
    let damage = DamageSignal::new(OsDirectory::at(dir.path()).unwrap());
    let file = CheckedFile::new(Box::new(in_memory(bytes)), damage);
    file.expect_present_pages().unwrap();
    file
}

#[test]
fn the_check_finds_damage_in_the_same_pages_as_the_storage_engine() {
    let (dir, mut store) = marked();
    // Tables with keys of a fixed width get branches too.
    (0..300).for_each(|_| drop(apply(&mut store, None, Operation::OpenSession).unwrap()));
    store.sync().unwrap();
    drop(store);
    let (mut bytes, mut found) = (fs::read(file(&dir)).unwrap(), 0);
    for at in (PAGE + 9..bytes.len()).step_by(PAGE) {
        if bytes[at - 9] == 0 {
            continue;
        }
        bytes[at] ^= 1;
        let ours = run(&unopened(&dir, &bytes).check(file(&dir))).is_err();
        let mut engine = Database::builder();
        let opened = || {
            Ok(engine.set_check_integrity_on_open(true).create_with_backend(in_memory(&bytes))?)
        };
        assert_eq!(ours, unless_damaged(dir.path(), opened).is_err(), "byte {at}");
        bytes[at] ^= 1;
        found += usize::from(ours);
    }
    assert!(found > 70, "{found}");
}

#[test]
fn a_page_that_is_overwritten_or_cut_off_before_its_first_read_is_no_damage() {
    let (dir, store) = filled();
    drop(store);
    let bytes = fs::read(file(&dir)).unwrap();
    let inside_values =
        || (0..).step_by(PAGE).zip(bytes.chunks(PAGE)).filter(|(_, page)| *page == [b'v'; PAGE]);
    for cuts_off in [false, true] {
        let opened = unopened(&dir, &bytes);
        let check = opened.check(file(&dir));
        // It has come to the first value, so it has the links to the others.
        assert!(check.advance(25 * PAGE).unwrap());
        if cuts_off {
            opened.set_len(PAGE as u64).unwrap();
        } else {
            inside_values().for_each(|(at, _)| opened.write(at, &[0; PAGE]).unwrap());
        }
        run(&check).unwrap();
    }
}

#[test]
fn an_intact_file_passes_the_check_whatever_the_store_writes_meanwhile() {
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
            check.advance(100_000).unwrap();
        }
        run(&check).unwrap();
    }
}

#[test]
fn a_file_in_which_the_check_finds_a_changed_bit_is_refused_until_it_is_removed() {
    let (dir, store, check) = damaged(b"the value");
    assert_damaged(run(&check));
    drop(store);
    assert!(matches!(open(&dir), Err(StoreError::Damaged { .. })));
    fs::remove_file(file(&dir)).unwrap();
    assert!(open(&dir).is_ok());
    assert!(open(&dir).is_ok());
}

#[test]
fn the_check_of_a_file_that_a_snapshot_has_replaced_is_over() {
    let intact = marked().1;
    let (_dir, mut store, check) = damaged(b"the value");
    store.restore(intact.applied(), &mut snapshot(&intact).as_slice()).unwrap();
    store.sync().unwrap();
    run(&check).unwrap();
    assert_eq!(snapshot(&store), snapshot(&intact));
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
    let (mut store, _) = open(&dir).unwrap();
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
