//! Calls a user's closure, and counts the calls, the rejections and the labels.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use proptest::test_runner::{TestCaseError, TestCaseResult};
use raft_checker::runs::lenient::Judgement;

use crate::coverage::{Coverage, MAX_LABELS};
use crate::{labels, panics};

#[derive(Default)]
pub(crate) struct Tally {
    // These two are not yet in `coverage`, so that the threads of a search take its lock only for a label.
    accepted: AtomicU64,
    rejected: AtomicU64,
    coverage: Mutex<Coverage>,
}

impl Tally {
    pub(crate) fn judge(&self, closure: impl FnOnce() -> TestCaseResult) -> Judgement {
        let (result, labels) = labels::collect(|| panics::catch(closure));
        match result? {
            Ok(()) => {
                self.accepted.fetch_add(1, Relaxed);
                for label in labels {
                    self.count(label);
                }
            }
            Err(TestCaseError::Reject(_)) => drop(self.rejected.fetch_add(1, Relaxed)),
            Err(TestCaseError::Fail(reason)) => return Err(reason.to_string()),
        }
        Ok(())
    }

    pub(crate) fn end_run(&self) {
        self.coverage().end_run();
    }

    /// Returns the counts so far, and begins again at zero.
    pub(crate) fn take(&self) -> Coverage {
        std::mem::take(&mut self.coverage())
    }

    fn count(&self, label: String) {
        let labels = &mut self.coverage().labels;
        if labels.len() <= MAX_LABELS {
            labels.entry(label).or_default().total += 1;
        }
    }

    fn coverage(&self) -> MutexGuard<'_, Coverage> {
        let mut coverage = self.coverage.lock().unwrap_or_else(PoisonError::into_inner);
        let accepted = self.accepted.swap(0, Relaxed);
        coverage.accepted.total += accepted;
        coverage.all.total += accepted + self.rejected.swap(0, Relaxed);
        coverage
    }
}
