//! An escalation fuzzes onward from a run that violated a proof obligation, in search of the resulting data loss.
//!
//! Its step budget grows only in proportion to the ordinary runs' steps, so it cannot starve the search for other bugs.

use std::sync::Arc;

use fastrand::Rng;

use crate::breach::Breach;
use crate::fuzz_target::{MAX_SERVERS, hash, place};
use crate::generator::Scheduler;

/// For this many steps, an escalation is credited its full share of the ordinary runs' steps; afterwards, a quarter.
pub(super) const EAGER_STEPS: u64 = 60_000;

pub(super) struct Escalation {
    pub(super) cause: Arc<Breach>,
    pub(super) runs: Scheduler,
    pub(super) steps: u64,
    /// The total number of steps allowed so far. The last run may exceed it.
    budget: u64,
    /// For each cluster size, the value of `steps` at which the next shrunk seed is due.
    next_shrink: [u64; MAX_SERVERS],
}

impl Escalation {
    pub(super) fn new(cause: Arc<Breach>, seed: u64) -> Escalation {
        let runs = Scheduler::for_damage(Rng::with_seed(hash(&(seed, cause.name()))));
        Escalation { cause, runs, steps: 0, budget: 0, next_shrink: [0; MAX_SERVERS] }
    }

    pub(super) fn earn(&mut self, steps: u64) {
        self.budget += if self.steps < EAGER_STEPS { steps } else { steps.div_ceil(4) };
    }

    pub(super) fn has_budget(&self) -> bool {
        self.steps < self.budget
    }

    /// Decides whether to shrink a seed: always if it is the best run so far, and otherwise with exponential backoff.
    pub(super) fn should_shrink(&mut self, servers: u64, is_best: bool) -> bool {
        let due = &mut self.next_shrink[place(servers)];
        (is_best || self.steps >= *due).then(|| *due = 2 * self.steps + EAGER_STEPS / 4).is_some()
    }
}
