//! Calls a user's closure, and counts the calls, the rejections and the labels.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use proptest::test_runner::{TestCaseError, TestCaseResult};
use raft_checker::cluster::Cluster;
use raft_checker::runs::lenient::Judgement;

use crate::coverage::{Coverage, Demand, MAX_LABELS};
use crate::{labels, panics};

#[derive(Default)]
pub(crate) struct Tally {
    // These two are not yet in `coverage`, so that the threads of a search take its lock only for a label.
    accepted: AtomicU64,
    rejected: AtomicU64,
    /// Whether `prop_assume!` has accepted, and whether it has rejected, a state after the first election.
    after_an_election: [AtomicBool; 2],
    coverage: Mutex<Coverage>,
}

impl Tally {
    /// Calls a closure that looks at `state`, or at the step to it.
    pub(crate) fn judge(
        &self,
        state: &Cluster,
        closure: impl FnOnce() -> TestCaseResult,
    ) -> Judgement {
        let (result, labels) = labels::collect(|| panics::catch(closure));
        let result = result?;
        if !state.history.terms_won.is_empty() {
            self.after_an_election[usize::from(result.is_err())].store(true, Relaxed);
        }
        match result {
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
        let [accepted, rejected] =
            self.after_an_election.each_ref().map(|it| it.swap(false, Relaxed));
        let mut coverage = std::mem::take(&mut *self.coverage());
        coverage.assumes_no_election = rejected && !accepted;
        coverage
    }

    /// Returns whether the runs so far decide each demand.
    pub(crate) fn decides(&self, demands: &[Demand]) -> bool {
        self.coverage().decides(demands)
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
