//! A failing disk, then a crash, then a start that also fails, then more transactions, and finally
//! a power loss. All data that was reported durable, or that a start has returned, must survive.
//!
//! `raftgate model log` explores short runs exhaustively. These are long, and have other file sizes and full disks.

use raft_core::PersistentState;
use raft_node_core::startup;
use raft_node_core::storage::directory::OsDirectory;
use raft_node_core::storage::log_store::{LogStore, Sizes};
use raft_testing::by_tier;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::disk::Disk;
use super::disks::{Disks, append, some_write};

/// The expected contents of a log: the state that was reported durable or read at a start, and the
/// state that a failed transaction may have led to.
struct Expected {
    state: PersistentState,
    perhaps: Option<PersistentState>,
}

impl Expected {
    /// Checks the state that a start found. From now on, that state must survive.
    fn found(&mut self, found: PersistentState, when: &str) {
        let fits = found == self.state || self.perhaps.as_ref() == Some(&found);
        assert!(fits, "{when}: found {found:?}, and not {:?} or {:?}", self.state, self.perhaps);
        *self = Expected { state: found, perhaps: None };
    }
}

struct Run {
    random: StdRng,
    disks: Disks,
    expected: Expected,
    largest: usize,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut random = StdRng::seed_from_u64(seed);
        let pick = |random: &mut StdRng, from: &[u64]| from[random.random_range(0..from.len())];
        let growth = pick(&mut random, &[512, 4 << 10, 16 << 10]);
        let sizes = Sizes {
            growth: (growth, growth << random.random_range(0..4)),
            part: 512 << random.random_range(0..6),
            worthwhile: pick(&mut random, &[1 << 10, 4 << 10, 32 << 10]),
        };
        let expected = Expected { state: PersistentState::default(), perhaps: None };
        let largest = usize::try_from(pick(&mut random, &[100, 3000, 20_000])).unwrap();
        Run { disks: Disks::new(<[Disk; 3]>::default(), sizes), random, expected, largest }
    }

    /// Plans a fault within the next `within` operations, or no fault.
    fn plan_fault(&mut self, within: u64) {
        if self.random.random() {
            self.disks.faults.for_lack_of_room();
        }
        match self.random.random_range(0..6) {
            0..4 => self.disks.faults.fail_once(self.random.random_range(0..within)),
            4 => self.disks.faults.fail_from(self.random.random_range(0..within)),
            _ => {}
        }
    }

    fn crash(&mut self) {
        let (random, shares) = (&mut self.random, 4);
        let share = random.random_range(0..=shares);
        self.disks = if random.random() {
            self.disks.after_kill()
        } else {
            self.disks.after_power_loss(|| random.random_ratio(share, shares))
        };
    }

    /// Runs a start and some transactions, any of which may fail, and then a crash.
    fn round(&mut self, when: &str) {
        let before = self.disks.faults.operations();
        let fails = self.random.random_ratio(1, 3);
        if fails {
            self.plan_fault(4);
        }
        match self.disks.open_with(self.random.random()) {
            Ok((store, found)) => {
                self.expected.found(found, when);
                // The state must survive a power loss before any new transaction.
                let (_, left) = self.disks.after_power_loss(|| false).open_with(0).unwrap();
                assert_eq!(left, self.expected.state, "{when}: a start relies on too much");
                self.commit(store);
            }
            Err(error) => {
                let reason = error.to_string();
                assert!(fails && reason == "the disk fails", "{when}: {reason}");
                assert!(self.disks.faults.operations() > before);
            }
        }
        self.crash();
    }

    fn commit(&mut self, mut store: LogStore) {
        self.plan_fault(60);
        for _ in 0..self.random.random_range(0..40) {
            let mut next = self.expected.state.clone();
            let writes: Vec<_> = (0..self.random.random_range(1..3))
                .map(|_| some_write(&mut self.random, &mut next, self.largest))
                .collect();
            if store.commit(writes).is_err() {
                self.expected.perhaps = Some(next);
                return;
            }
            self.expected.state = next;
            let idle_steps =
                if self.random.random_ratio(1, 8) { self.random.random_range(1..12) } else { 0 };
            if (0..idle_steps).any(|_| store.reclaim_space().is_err()) {
                assert!(store.commit(Vec::new()).is_err(), "it writes on after a failure");
                return;
            }
        }
    }
}

#[test]
fn failing_disks_kills_and_power_losses_take_nothing_that_anybody_relies_on() {
    for seed in raft_testing::seeds(by_tier([30, 1500])) {
        let mut run = Run::new(seed);
        for round in 0..8 {
            run.round(&format!("seed {seed}, round {round}"));
        }
        let (_, found) = run
            .disks
            .open_with(1)
            .unwrap_or_else(|error| panic!("seed {seed}: it refuses to start: {error}"));
        run.expected.found(found, &format!("seed {seed}, at the end"));
    }
}

#[test]
fn after_a_failed_fsync_of_the_acknowledged_file_no_later_one_succeeds() {
    let disks = Disks::default();
    let (mut store, mut state) = disks.open().unwrap();
    store.commit(vec![append(&mut state, 10)]).unwrap();
    disks.faults.fail_once(0);
    let file = store.acknowledged_file();
    assert!(file.sync().is_err());
    // The disk has dropped the write, and would now report success.
    assert!(file.sync().is_err());
}

#[test]
fn a_scrub_after_a_failed_write_rewrites_nothing_and_does_not_revive_the_log() {
    let (disks, home) = (Disks::default(), tempfile::tempdir().unwrap());
    let (mut store, mut state) = disks.open().unwrap();
    disks.faults.fail_once(0);
    assert!(store.commit(vec![append(&mut state, 10)]).is_err());
    let operations = disks.faults.operations();
    let scrubbed = store.repair(&*OsDirectory::at(home.path()).unwrap(), &store.extents()).unwrap();
    assert!(scrubbed.files.is_empty(), "{scrubbed:?}");
    assert!(store.commit(vec![append(&mut state, 10)]).is_err());
    assert_eq!(
        (disks.faults.operations(), home.path().read_dir().unwrap().count()),
        (operations, 0)
    );
}

#[test]
fn a_repair_that_meets_a_full_disk_at_any_point_loses_nothing() {
    let home = tempfile::tempdir().unwrap();
    let directory = OsDirectory::at(home.path()).unwrap();
    // A repair keeps the simulated files, because those of their names are locked.
    let _locked = startup::open_files(&*directory).unwrap();
    let mut obstacles = 0;
    for fails_at in 0.. {
        let disks =
            Disks::new(Default::default(), Sizes { growth: (2048, 4096), ..Sizes::default() });
        let (mut store, mut state) = disks.open().unwrap();
        store.commit(vec![append(&mut state, 10)]).unwrap();
        let failure = disks.faults.operations() + fails_at;
        disks.faults.for_lack_of_room();
        disks.faults.fail_once(fails_at);
        let repaired = store.repair(&*directory, &store.extents());
        if disks.faults.operations() <= failure {
            break;
        }
        if let Ok(scrubbed) = &repaired {
            assert!(scrubbed.obstacle.is_some(), "operation {fails_at}");
            obstacles += 1;
            store.commit(vec![append(&mut state, 10)]).unwrap();
        }
        for kept in [false, true] {
            match disks.after_power_loss(|| kept).open() {
                Ok((_, found)) => assert_eq!(found, state, "operation {fails_at}"),
                // After a repair that has failed halfway, the log still counts as damaged.
                Err(error) => assert!(repaired.is_err(), "operation {fails_at}: {error}"),
            }
        }
    }
    assert!(obstacles > 0);
}

#[test]
fn an_intact_record_that_this_release_cannot_decode_is_not_skipped() {
    let disks = Disks::default();
    let (mut store, mut state) = disks.open().unwrap();
    store.commit(vec![append(&mut state, 10)]).unwrap();
    let mut files = disks.files.each_ref().map(Disk::contents);
    let record = files[0].chunks_mut(512).rfind(|it| it.starts_with(b"RLOG")).unwrap();
    // The body follows a header of 28 bytes, and begins with its variant.
    let end = 28 + usize::from(record[4]);
    record[28] = 0x7f;
    let checksum = crc32fast::hash(&[&record[4..24], &record[28..end]].concat());
    record[24..28].copy_from_slice(&checksum.to_le_bytes());
    let error = Disks::new(files.map(Disk::with), disks.sizes).open().map(drop).unwrap_err();
    assert!(error.to_string().contains("this release cannot read it"), "{error}");
}
