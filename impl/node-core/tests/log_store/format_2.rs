//! A log of layout 2 is converted whole, wherever the conversion is interrupted.
//!
//! These tests write the layout themselves, to get every stage of a change of files. Those of `raftd` open what the
//! released program wrote.

use raft_core::{LogWrite, NodeId, PersistentState, Snapshot, VoteRecord, Write};
use raft_node_core::storage::directory::RandomAccessFile;
use raft_node_core::storage::log_store::{
    Identity, LogStore, LogStoreError, Sizes, check_identity,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

use super::disk::Disk;
use super::disks::{Disks, append, identity, some_write};

const SIZES: Sizes = Sizes { growth: (2048, 4096), part: 1000, worthwhile: 4096 };

/// The number of transactions, and the one after which the second file was begun.
const LAST: u64 = 12;
const BEGUN: u64 = 8;

fn bytes(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).unwrap()
}

fn record(number: u64, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len()).unwrap().to_le_bytes();
    let header = [&length[..], &number.to_le_bytes(), b"the salt"].concat();
    let checksum = crc32fast::hash(&[&header, body].concat()).to_le_bytes();
    let mut record = [&b"RLOG"[..], &header, &checksum, body].concat();
    record.resize(record.len().next_multiple_of(512), 0);
    record
}

fn start(number: u64, parts: u8) -> Vec<u8> {
    let Identity { cluster, node, disk, .. } = identity();
    record(number, &bytes(&(0_u8, 2_u8, cluster, node, disk, parts)))
}

fn transaction(number: u64, write: &Write) -> Vec<u8> {
    let snapshot = |variant: u8, it: &Snapshot| {
        bytes(&Some((variant, it.last_included_index, it.last_included_term, &it.handle)))
    };
    let log = match &write.log {
        Some(LogWrite::Compact(it)) => snapshot(1, it),
        Some(LogWrite::Install(it)) => snapshot(2, it),
        other => bytes(other),
    };
    record(number, &[vec![1, 1], bytes(&write.vote), log].concat())
}

fn disks(first: &[Vec<u8>], second: &[Vec<u8>], acknowledged: u64) -> Disks {
    let number = acknowledged.to_le_bytes();
    let witness = [&number[..], &crc32fast::hash(&number).to_le_bytes()].concat();
    Disks::new([first.concat(), second.concat(), witness].map(Disk::with), SIZES)
}

/// Returns the records of two files that both have everything, and their state.
fn history(seed: u64) -> ([Vec<Vec<u8>>; 2], PersistentState) {
    let (mut random, mut state) = (StdRng::seed_from_u64(seed), PersistentState::default());
    let (mut first, mut second) = (vec![start(0, 0)], vec![start(BEGUN, 2)]);
    for number in 1..=LAST {
        let write = some_write(&mut random, &mut state, 1500);
        first.push(transaction(number, &write));
        second.extend((number > BEGUN).then(|| transaction(number, &write)));
        if number == BEGUN {
            let PersistentState { current_term, voted_for, log, .. } = state.clone();
            let vote = Some(VoteRecord::new(current_term, voted_for));
            let rest = LogWrite::Append {
                first: log.base().index.next(),
                entries: log.entries().to_vec(),
            };
            for part in [LogWrite::Install(log.snapshot().clone()), rest] {
                second.push(transaction(number, &Write { vote: vote.clone(), log: Some(part) }));
            }
        }
    }
    second.push(record(LAST, &[2]));
    ([first, second], state)
}

/// Returns logs at every stage of a change of files, each with its state.
fn stages(seed: u64) -> Vec<(Disks, PersistentState)> {
    let ([first, second], state) = history(seed);
    let mut all: Vec<Disks> =
        (0..=second.len()).map(|count| disks(&first, &second[..count], LAST)).collect();
    // Killed just before it wrote `TakesOver`, the first release went on in the second file.
    all.push(disks(&first[..first.len() - 2], &second[..second.len() - 1], BEGUN));
    // A torn write.
    let mut torn = transaction(LAST + 1, &append(&mut state.clone(), 900));
    torn[512..].fill(0);
    all.push(disks(&[first.concat(), torn], &[], LAST));
    let empty = (disks(&first[..1], &[], 0), PersistentState::default());
    all.into_iter().map(|disks| (disks, state.clone())).chain([empty]).collect()
}

/// Returns the files after a conversion that failed at its first operation, at its second one, and so on.
fn interrupted(former: &Disks, seed: u64) -> impl Iterator<Item = Disks> {
    (0..u64::MAX).map_while(move |operation| {
        let disks = former.after_kill();
        disks.faults.fail_from(operation);
        disks.open_with(seed).is_err().then_some(disks)
    })
}

#[test]
#[ignore = "merge: a fault at every step"]
fn a_conversion_survives_a_failed_sync_a_kill_and_a_power_loss_at_every_step() {
    let mut random = StdRng::seed_from_u64(1);
    for (former, state) in (0..6).flat_map(stages) {
        assert!(interrupted(&former, 2).count() >= 10);
        for left in interrupted(&former, 2) {
            for disks in [left.after_kill(), left.after_power_loss(|| random.random())] {
                let (mut store, mut found) = disks.open_with(3).unwrap();
                assert_eq!((store.identity(), &found), (&identity(), &state));
                assert_eq!(disks.after_power_loss(|| false).open().unwrap().1, state);
                store.commit(vec![append(&mut found, 10)]).unwrap();
                assert_eq!(disks.after_power_loss(|| false).open().unwrap().1, found);
            }
        }
    }
}

#[test]
fn a_conversion_survives_a_second_interruption() {
    let ([first, _], state) = history(1);
    for once in interrupted(&disks(&first, &[], LAST), 2) {
        for twice in interrupted(&once, 3) {
            assert_eq!(twice.after_power_loss(|| false).open().unwrap().1, state);
        }
    }
}

#[test]
fn a_file_whose_sync_has_failed_is_made_durable_before_the_other_one_is_overwritten() {
    let ([first, second], state) = history(1);
    let hole = vec![0; second[1..].concat().len()];
    let former = disks(&first, &[second[0].clone(), hole], LAST);
    former.files[1].write(0, &second.concat()).unwrap();
    former.faults.fail_once(0);
    former.files[1].sync_data().unwrap_err();
    for left in interrupted(&former, 2) {
        assert_eq!(left.after_power_loss(|| false).open().unwrap().1, state);
    }
}

#[test]
fn what_the_first_release_writes_after_an_interrupted_conversion_is_kept() {
    let ([first, _], state) = history(1);
    for left in interrupted(&disks(&first[..first.len() - 1], &[], LAST - 1), 2) {
        assert_eq!(disks(&first, &[left.files[1].contents()], LAST).open().unwrap().1, state);
    }
}

#[test]
fn a_converted_log_has_no_file_of_layout_2_and_goes_on_changing_files() {
    let mut random = StdRng::seed_from_u64(1);
    for (disks, _) in stages(1) {
        let (mut store, mut state) = disks.open().unwrap();
        assert_eq!([0, 1].map(|place| disks.files[place].contents()[29]), [5, 5]);
        for _ in 0..40 {
            store.commit(vec![some_write(&mut random, &mut state, 1500)]).unwrap();
            assert_eq!(disks.after_kill().open().unwrap().1, state);
        }
    }
}

#[test]
fn a_damaged_log_is_not_converted() {
    let ([first, _], _) = history(1);
    let mut with_hole = first.clone();
    with_hole[5].fill(0);
    for disks in [
        disks(&with_hole, &[], 0),
        disks(&first, &[], LAST + 1),
        disks(&first, &[vec![1; 512]], LAST),
        Disks::new([first.concat(), Vec::new(), Vec::new()].map(Disk::with), SIZES),
    ] {
        assert!(matches!(disks.open(), Err(LogStoreError::Damaged(_))));
        assert_eq!(disks.faults.operations(), 0);
    }
}

#[test]
fn the_log_of_another_server_is_not_converted() {
    let disks = disks(&[start(0, 0)], &[], 0);
    let other = Identity { node: NodeId(2), ..identity() };
    assert!(matches!(check_identity(&disks.files[0], &other), Err(LogStoreError::Foreign { .. })));
    let opened = LogStore::open(disks.files(), &other, 1, SIZES);
    assert!(matches!(opened, Err(LogStoreError::Foreign { .. })));
    assert_eq!(disks.faults.operations(), 0);
}

/// The check comes before the files of the state machine are opened, which changes them.
#[test]
fn the_check_of_the_identity_refuses_a_later_layout() {
    let later = Disk::with(record(0, &[0, 6, 1, 2, 3]));
    assert!(matches!(check_identity(&later, &identity()), Err(LogStoreError::Format(6))));
}
