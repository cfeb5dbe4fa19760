//! Calls a user's closure, and counts the calls, the rejections and the labels.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::{Mutex, MutexGuard, PoisonError};

use proptest::test_runner::{TestCaseError, TestCaseResult};
use raft_checker::cluster::Cluster;
use raft_checker::runs::lenient::{Judgement, Marks, Objection};
use raft_trace::Action;
use raft_view::notation::action_kind;

use crate::assumption::is_broken_assumption;
use crate::coverage::{Coverage, Demand};
use crate::{labels, panics};

const NO_STEP: &str = "assume_step! needs a property of steps, such as Property::of_steps";

/// The counts of all threads of a check.
#[derive(Default)]
pub(crate) struct Tally(Mutex<Coverage>);

/// Calls a closure that looks at `state`, or at the step by `action` to it. Returns its labels, if it accepts that.
pub(crate) fn judge(
    counts: &mut Coverage,
    (action, state): (Option<&Action>, &Cluster),
    closure: impl FnOnce() -> TestCaseResult,
) -> Result<Vec<String>, Objection> {
    let (result, mut labels) = labels::collect(|| panics::catch(closure));
    let result = result.map_err(Objection::Fails)?;
    match &result {
        Ok(()) => counts.accepted.total += 1,
        Err(error) if is_broken_assumption(error) => {
            let action = action.ok_or_else(|| Objection::Fails(NO_STEP.to_owned()))?;
            counts.removed.entry(action_kind(action)).or_default().total += 1;
            return Err(Objection::Forbids);
        }
        Err(TestCaseError::Reject(_)) => labels.clear(),
        Err(TestCaseError::Fail(reason)) => return Err(Objection::Fails(reason.to_string())),
    }
    counts.all.total += 1;
    counts.after_an_election[usize::from(result.is_err())] |= !state.history.terms_won.is_empty();
    for label in &labels {
        counts.add_label(label, 1);
    }
    Ok(labels)
}

/// Returns a hash that is the same in every process, so that a seed repeats its runs.
pub(crate) fn mark(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

impl Tally {
    /// Like [`judge`], and adds to these counts.
    pub(crate) fn judge(
        &self,
        step: (Option<&Action>, &Cluster),
        closure: impl FnOnce() -> TestCaseResult,
    ) -> Judgement {
        let mut own = Coverage::default();
        let labels = judge(&mut own, step, closure);
        self.add(&own);
        labels.map(|it| Marks { labels: if it.is_empty() { 0 } else { mark(it) }, history: 0 })
    }

    pub(crate) fn add(&self, counts: &Coverage) {
        self.coverage().add(counts);
    }

    pub(crate) fn end_run(&self) {
        self.coverage().end_run();
    }

    /// Returns the counts so far, and begins again at zero.
    pub(crate) fn take(&self) -> Coverage {
        std::mem::take(&mut self.coverage())
    }

    /// Returns whether the runs so far decide each demand.
    pub(crate) fn decides(&self, demands: &[Demand]) -> bool {
        self.coverage().decides(demands)
    }

    fn coverage(&self) -> MutexGuard<'_, Coverage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
