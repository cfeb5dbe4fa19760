//! A clock on a machine whose load ends while a failing run is diagnosed.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::UNIX_EPOCH;

use checked_raft::proptest::prelude::*;
use checked_raft::{Cause, Check, State};
use serde::{Deserialize, Serialize};

/// For so many more readings, the machine is so busy that the clock moves between any two.
static BUSY_READINGS: AtomicU64 = AtomicU64::new(0);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Timestamp(u64);

impl State for Timestamp {
    type Command = ();
    type Answer = ();
    type Query = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {
        let left = BUSY_READINGS.try_update(Relaxed, Relaxed, |it| it.checked_sub(1));
        self.0 = UNIX_EPOCH.elapsed().unwrap().as_secs() - left.unwrap_or(0);
    }

    fn query(&self, (): ()) {}
}

#[test]
fn a_clock_is_not_taken_for_a_bug_in_batches_whenever_the_load_ends() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "(cluster: None, steps: [Command(None, ())])").unwrap();
    for readings in 1..40 {
        BUSY_READINGS.store(readings, Relaxed);
        let check = Check::<Timestamp>::new(Just(()), Just(()));
        let finding = check.regressions(Some(file.path().to_owned())).run().unwrap_err();
        assert_eq!(finding.cause, Cause::NotDeterministic, "{readings} readings: {finding}");
    }
}
