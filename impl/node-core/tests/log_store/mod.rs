//! Whatever happens, the log on the disk is the one that raft-core expects.

mod disk;
mod disks;
mod faults;
mod format_2;

use disk::Disk;
use disks::{Disks, append, compact, identity, some_write};
use proptest::prelude::*;
use raft_core::{Bytes, Entry, LogWrite, NodeId, Payload, PersistentState, Term, Write};
use raft_node_core::storage::log_store::{Identity, LogStore, LogStoreError, Sizes};
use raft_testing::by_tier;
use rand::SeedableRng;
use rand::rngs::StdRng;

/// A value that takes several sectors.
const LARGE: usize = 9000;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(by_tier([8, 64])))]

    #[test]
    fn what_was_written_is_read_again(seed: u64, batches in prop::collection::vec(1..5usize, 1..30)) {
        let mut random = StdRng::seed_from_u64(seed);
        let disks = Disks::default();
        let (mut store, mut state) = disks.open()?;
        for (number, batch) in batches.into_iter().enumerate() {
            let writes = (0..batch).map(|_| some_write(&mut random, &mut state, LARGE)).collect();
            store.commit(writes)?;
            prop_assert_eq!(&store.read()?, &state);
            if number % 5 == 4 {
                drop(store);
                let (reopened, found) = disks.open()?;
                prop_assert_eq!(&found, &state);
                store = reopened;
            }
        }
    }
}

/// Returns a log of 14 MiB, of which 3 MiB are still needed. From here on, the other file is
/// written.
fn about_to_change_files(disks: &Disks) -> (LogStore, PersistentState) {
    let (mut store, mut state) = disks.open().unwrap();
    for _ in 0..56 {
        store.commit(vec![append(&mut state, 256 << 10)]).unwrap();
    }
    store.commit(vec![compact(&mut state, 44)]).unwrap();
    (store, state)
}

#[test]
#[ignore = "merge: many megabytes through a log"]
fn the_files_take_turns_and_the_log_stays() {
    let disks = Disks::default();
    let (mut store, mut state) = about_to_change_files(&disks);
    for _ in 0..3 {
        for _ in 0..60 {
            store.commit(vec![append(&mut state, 200 << 10)]).unwrap();
            assert!(disks.after_kill().open().unwrap().1 == state, "the log differs");
        }
        let covered = state.log.last_index().0 - 3;
        store.commit(vec![compact(&mut state, covered)]).unwrap();
    }
    drop(store);
    assert!(disks.open().unwrap().1 == state, "the log differs");
    let [first, second, _] = disks.files.map(|disk| disk.contents().len());
    assert!(first < 40 << 20 && second < 40 << 20, "{first} and {second} bytes");
}

#[test]
#[ignore = "merge: many megabytes through a log"]
fn the_files_take_turns_under_large_transactions_too_and_shrink_after_them() {
    let (part, worthwhile) = (16 << 10, 64 << 10);
    let sizes = Sizes { growth: (4 << 10, 16 << 10), part, worthwhile };
    let disks = Disks::new(Default::default(), sizes);
    let (mut store, mut state) = disks.open().unwrap();
    let mut longest = 0;
    for size in [2 * part, 100] {
        for _ in 0..60 {
            for _ in 0..10 {
                store.commit(vec![append(&mut state, size)]).unwrap();
            }
            let covered = state.log.last_index().0 - 3;
            let writes = vec![compact(&mut state, covered), append(&mut state, size)];
            store.commit(writes).unwrap();
            let lengths = [0, 1].map(|file| disks.files[file].contents().len());
            longest = longest.max(lengths[0]).max(lengths[1]);
        }
        drop(store);
        let (opened, found) = disks.open().unwrap();
        assert!(found == state, "the log differs");
        store = opened;
    }
    assert!(longest < 2 << 20, "{longest} bytes");
    let lengths = [0, 1].map(|file| disks.files[file].contents().len());
    assert!(lengths.iter().all(|length| *length < longest / 2), "{lengths:?} of {longest} bytes");
}

#[test]
fn a_busy_log_that_keeps_many_entries_writes_little_more_than_its_commands() {
    let (command, sizes) =
        (16 << 10, Sizes { growth: (512, 8 << 10), part: 8 << 10, worthwhile: 64 << 10 });
    let disks = Disks::new(Default::default(), sizes);
    let (mut store, mut state) = disks.open().unwrap();
    for number in 1..=320 {
        store.commit(vec![append(&mut state, command)]).unwrap();
        if number % 16 == 0 {
            store.commit(vec![compact(&mut state, number - 7)]).unwrap();
        }
    }
    let percent = disks.faults.written_bytes() * 100 / (320 * command);
    assert!((110..140).contains(&percent), "{percent}%");
}

#[test]
#[ignore = "merge: many megabytes through a log"]
fn an_idle_log_gives_its_room_back_also_after_a_start() {
    for restarts in [false, true] {
        let disks = Disks::default();
        let (mut store, state) = about_to_change_files(&disks);
        if restarts {
            store = disks.open_with(2).unwrap().0;
        }
        assert!(!store.reclaim_space().unwrap(), "it is not known to be idle yet");
        assert!((0..100).any(|_| !store.reclaim_space().unwrap()), "it comes to an end");
        let bytes: usize = disks.files.iter().map(|file| file.contents().len()).sum();
        assert!(bytes < 5 << 20, "{bytes} bytes");
        assert!(disks.after_power_loss(|| false).open().unwrap().1 == state, "the log differs");
    }
}

#[test]
fn a_change_of_files_that_finds_no_room_is_given_up_and_the_log_goes_on() {
    let disks = Disks::default();
    let (mut store, mut state) = about_to_change_files(&disks);
    disks.faults.for_lack_of_room();
    disks.faults.fail_once(2);
    assert!((0..5).all(|_| !store.reclaim_space().unwrap()));
    assert_eq!(disks.files[1].contents().len(), 512);
    store.commit(vec![append(&mut state, 100)]).unwrap();
    assert!(disks.after_power_loss(|| false).open().unwrap().1 == state, "the log differs");
}

#[test]
fn a_change_of_files_can_be_given_up_wherever_the_new_file_has_to_grow() {
    let is_fatal = |operation: &u64| {
        let sizes = Sizes { growth: (512, 512), worthwhile: 512, ..Sizes::default() };
        let disks = Disks { sizes, ..Disks::default() };
        let (mut store, mut state) = disks.open().unwrap();
        store.commit(vec![append(&mut state, 100), compact(&mut state, 1)]).unwrap();
        disks.faults.for_lack_of_room();
        disks.faults.fail_once(*operation);
        store.finish_checkpoint().is_err()
    };
    assert_eq!((0..20).filter(is_fatal).count(), 3, "two syncs, and the write between them");
}

#[test]
fn a_transaction_that_finds_no_room_takes_that_of_the_other_file() {
    let disks = Disks::default();
    let (mut store, mut state) = about_to_change_files(&disks);
    disks.faults.for_lack_of_room();
    disks.faults.fail_once(0);
    store.commit(vec![append(&mut state, 100)]).unwrap();
    assert_eq!(disks.files[1].contents().len(), 512);
    assert!(disks.after_power_loss(|| false).open().unwrap().1 == state, "the log differs");
}

#[test]
fn a_start_after_a_finished_change_of_files_does_not_need_the_former_one() {
    let mut disks = Disks::default();
    let (mut store, state) = about_to_change_files(&disks);
    store.finish_checkpoint().unwrap();
    disks.files[0] = Disk::default();
    assert!(disks.open().unwrap().1 == state, "the log differs");
}

#[test]
fn a_disk_of_another_server_is_refused() {
    let disks = Disks::default();
    drop(disks.open().unwrap());
    let other = Identity { node: NodeId(2), ..identity() };
    let refusal =
        LogStore::open(disks.files(), &other, 1, Sizes::default()).unwrap_err().to_string();
    assert!(refusal.contains("belongs to n1 of cluster \"test\", not to n2"), "{refusal}");
    let other = Identity { cluster: "prod".to_owned(), ..identity() };
    assert!(matches!(
        LogStore::open(disks.files(), &other, 1, Sizes::default()),
        Err(LogStoreError::Foreign { .. })
    ));
}

#[test]
fn an_identity_that_a_power_loss_could_tear_is_refused() {
    let disks = Disks::default();
    let long = Identity { cluster: "x".repeat(600), ..identity() };
    let refused = LogStore::open(disks.files(), &long, 1, Sizes::default());
    assert!(matches!(refused, Err(LogStoreError::IdentityTooLong)));
    drop(disks.open().unwrap());
}

#[test]
fn a_disk_that_voted_among_others_is_refused_and_not_touched() {
    let disks = Disks::default();
    drop(disks.open().unwrap());
    let before = disks.after_kill();
    for founders in [vec![1, 2], vec![1, 2, 4], vec![1, 2, 3, 4, 5]] {
        let founders = founders.into_iter().map(NodeId).collect();
        let other = Identity { founders, ..identity() };
        let refusal = LogStore::open(disks.files(), &other, 1, Sizes::default()).unwrap_err();
        assert!(matches!(refusal, LogStoreError::OtherFounders { .. }), "{refusal}");
        assert!(
            refusal.to_string().contains("initial members 1 2 3, but the configuration lists 1 2")
        );
    }
    for (now, then) in disks.files.iter().zip(&before.files) {
        assert_eq!(now.contents(), then.contents());
    }
}

#[test]
fn a_disk_of_a_later_layout_is_refused_and_not_begun_anew() {
    let disks = Disks::default();
    drop(disks.open().unwrap());
    // The record has version 6, other fields than today, and a valid checksum.
    let mut record = disks.files[0].contents()[..512].to_vec();
    let body = [&[0, 6, 4][..], b"test", &[1, 7, 0]].concat();
    record[28..].fill(0);
    record[28..28 + body.len()].copy_from_slice(&body);
    record[4..8].copy_from_slice(&u32::try_from(body.len()).unwrap().to_le_bytes());
    let mut checksum = crc32fast::Hasher::new();
    checksum.update(&record[4..24]);
    checksum.update(&body);
    record[24..28].copy_from_slice(&checksum.finalize().to_le_bytes());
    let files = [Disk::with(record.clone()), Disk::default(), disks.files[2].clone()];
    let old = Disks::new(files, Sizes::default());
    let refusal = old.open().unwrap_err();
    assert!(matches!(refusal, LogStoreError::Format(6)), "{refusal}");
    assert_eq!(old.files[0].contents(), record);
}

#[test]
fn the_name_of_a_disk_stays() {
    let disks = Disks::default();
    drop(disks.open().unwrap());
    let again = Identity { disk: 8, ..identity() };
    let (store, _) = LogStore::open(disks.files(), &again, 1, Sizes::default()).unwrap();
    assert_eq!(store.identity(), &identity());
}

#[test]
fn a_witness_that_is_gone_or_damaged_is_noticed() {
    let disks = Disks::default();
    let (mut store, mut state) = disks.open().unwrap();
    store.commit(vec![append(&mut state, 100)]).unwrap();
    drop(store);
    for witness in [vec![], vec![0; 12], vec![7; 12]] {
        let mut damaged = disks.after_kill();
        damaged.files[2] = Disk::with(witness);
        assert!(matches!(damaged.open(), Err(LogStoreError::Damaged(_))));
    }
}

#[test]
fn damage_in_the_middle_is_noticed_with_a_witness_that_is_behind_too() {
    let disks = Disks::default();
    let (mut store, mut state) = disks.open().unwrap();
    let behind = disks.files[2].contents();
    for _ in 0..20 {
        store.commit(vec![append(&mut state, 100)]).unwrap();
    }
    drop(store);
    for record in 0..20 {
        let mut image = disks.files[0].contents();
        image[record * 512 + 30] ^= 1;
        let files = [Disk::with(image), Disk::default(), Disk::with(behind.clone())];
        let damaged = Disks::new(files, Sizes::default());
        assert!(matches!(damaged.open(), Err(LogStoreError::Damaged(_))), "record {record}");
    }
}

#[test]
fn a_record_hidden_in_a_value_is_not_taken_for_one() {
    let disks = Disks::default();
    let (mut store, mut state) = disks.open().unwrap();
    store.commit(vec![append(&mut state, 100)]).unwrap();
    let of_the_file = disks.files[0].contents()[512..1024].to_vec();
    // The value of a client that knows the format, but not the file's salt.
    let mut forged = of_the_file.clone();
    forged[16..24].copy_from_slice(&[0; 8]);
    let value: Vec<u8> = forged.iter().copied().cycle().take(40 * 512).collect();
    let entry = Entry { term: Term(1), payload: Payload::Command(Bytes::from(value)) };
    let first = state.log.last_index().next();
    let append = LogWrite::Append { first, entries: vec![entry] };
    let write = Write { vote: None, log: Some(append) };
    state.write(&write);
    store.commit(vec![write]).unwrap();
    assert!(disks.after_kill().open().unwrap().1 == state, "the log differs");
}

#[test]
fn a_file_of_something_else_is_refused() {
    let files = [Disk::with(vec![b'#'; 8192]), Disk::default(), Disk::default()];
    let disks = Disks::new(files, Sizes::default());
    assert!(matches!(disks.open(), Err(LogStoreError::Damaged(_))));
}
