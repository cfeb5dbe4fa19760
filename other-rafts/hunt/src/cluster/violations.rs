//! Separates the root cause of a run's failure from the violations that follow it.

use std::sync::Arc;

use crate::breach::{Breach, Check, Harm};

#[derive(Clone, Default)]
pub(crate) struct Violations {
    /// In order: each distinct harmless violation ([`Harm::Slip`]), the first violated obligation, and the final failure.
    pub(crate) all: Vec<Arc<Breach>>,
    /// The other obligations that were violated after the root cause, without duplicates.
    pub(crate) later: Vec<Arc<Breach>>,
    /// The first check that the latest step violated, even if the violation was not added to `all`.
    pub(crate) of_last_step: Option<Check>,
}

impl Violations {
    /// Returns the root cause: the first violation that is not a harmless [`Harm::Slip`].
    pub(crate) fn cause(&self) -> Option<&Arc<Breach>> {
        self.all.iter().find(|breach| breach.harm() != Harm::Slip)
    }

    /// Adds a violated obligation to `later` if it differs from the root cause. Either may be to blame for a later failure.
    pub(super) fn record_later(&mut self, breach: &Breach, step: usize) {
        let is_other = |earlier: &Arc<Breach>| !earlier.is_like(breach);
        let is_new = self.cause().is_some_and(is_other) && self.later.iter().all(is_other);
        if is_new && breach.harm() == Harm::Danger {
            self.later.push(Arc::new(Breach { step, ..breach.clone() }));
        }
    }

    /// Records a violation unless an earlier one explains it. Returns whether it ends the run.
    pub(super) fn record(&mut self, breach: Breach, run_is_over: bool) -> bool {
        let (cause, is_repeat) = (self.cause(), self.all.iter().any(|it| it.is_like(&breach)));
        let (is_new, ends_run) = match breach.harm() {
            Harm::Slip => (cause.is_none() && !is_repeat, false),
            // End the run at a second, unrelated bug. Otherwise any damage from it would be blamed on the first bug.
            Harm::Danger => (cause.is_none(), cause.is_some_and(|it| !breach.may_follow(it))),
            _ => (!run_is_over, true),
        };
        self.all.extend(is_new.then(|| Arc::new(breach)));
        ends_run
    }
}
