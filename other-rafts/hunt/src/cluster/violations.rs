//! Separates the root cause of a run from the violations that follow it.

use std::sync::Arc;

use crate::breach::{Breach, Check, Harm};

#[derive(Clone, Default)]
pub(crate) struct Violations {
    /// In order: each kind of [`Harm::Slip`] once, the first violated obligation, and the failure that ended the run.
    pub(crate) all: Vec<Arc<Breach>>,
    /// The other obligations that later steps violated, each once.
    pub(crate) later: Vec<Arc<Breach>>,
    /// The check that the latest step violated, even if it was not recorded.
    pub(crate) of_last_step: Option<Check>,
}

impl Violations {
    /// Returns the root cause: the first violation that is worse than a [`Harm::Slip`].
    pub(crate) fn cause(&self) -> Option<&Arc<Breach>> {
        self.all.iter().find(|breach| breach.harm() != Harm::Slip)
    }

    /// Records an obligation that is violated after a different one. Either may be the cause of a later failure.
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
            // If the run continued past a second, unrelated bug, its damage would be blamed on the first.
            Harm::Danger => (cause.is_none(), cause.is_some_and(|it| !breach.may_follow(it))),
            _ => (!run_is_over, true),
        };
        self.all.extend(is_new.then(|| Arc::new(breach)));
        ends_run
    }
}
