//! Shrinks a simulated run by its parameters: finds one that fails in the same way with fewer kinds of faults,
//! servers, clients and keys, and then in less time.
//!
//! A smaller run is a different run, because its random choices are different. So each smaller
//! set-up gets a few attempts to fail, and the smallest set-up gets many.

use std::time::Duration;

use raft_support::shrink::shrink_once;

use super::{Length, Outcome, Variant, run_variant};

/// The greatest number of steps of raft-core in all attempts.
const STEPS: u64 = 4_000_000;

/// The number of attempts of each smaller set-up.
const CHANCES: u64 = 4;

/// The number of attempts of the smallest set-up.
const LAST_CHANCES: u64 = 150;

/// Returns the run with the fewest steps, among those tried, that breaks the same property. This
/// run is recorded.
pub fn shrink(failed: &Outcome, length: Length) -> Outcome {
    let whole = run_variant(&failed.variant, length, true);
    let mut shrinking = Shrinking { best: whole, length, steps: 0 };
    // The last item is tried first, and that is the first kind of fault.
    shrink_once(failed.faults.iter().rev().collect(), |kept| {
        let mut without = failed.variant.without.clone();
        without.extend(failed.faults.iter().filter(|fault| !kept.contains(fault)));
        shrinking.try_few(&Variant { without, ..shrinking.variant() })
    });
    for servers in [1, 2, 3].into_iter().filter(|servers| *servers < failed.variant.servers) {
        if shrinking.try_few(&Variant { servers, ..shrinking.variant() }) {
            break;
        }
    }
    for clients in 1..=4 {
        if shrinking.try_few(&Variant { clients, ..shrinking.variant() }) {
            break;
        }
    }
    shrinking.try_few(&Variant { keys: 1, ..shrinking.variant() });
    for part in [4, 2] {
        let chaos = shrinking.best.simulated.min(length.chaos) / part;
        shrinking.try_few(&Variant { chaos, ..shrinking.variant() });
    }
    for chance in 1..=LAST_CHANCES {
        shrinking.try_once(&Variant { chance, ..shrinking.variant() });
    }
    shrinking.best
}

struct Shrinking {
    best: Outcome,
    length: Length,
    /// The number of steps so far.
    steps: u64,
}

impl Shrinking {
    fn variant(&self) -> Variant {
        self.best.variant.clone()
    }

    fn try_few(&mut self, variant: &Variant) -> bool {
        let mut chances = variant.chance..variant.chance + CHANCES;
        chances.any(|chance| self.try_once(&Variant { chance, ..variant.clone() }))
    }

    /// Tries a run. Returns whether it fails like the best one in fewer steps; then it becomes the
    /// best one.
    fn try_once(&mut self, variant: &Variant) -> bool {
        let property = |outcome: &Outcome| outcome.broken.as_ref().map(|broken| broken.property);
        if self.steps >= STEPS {
            return false;
        }
        // A run that takes longer is not smaller.
        let soon = self.best.simulated.saturating_sub(Duration::from_millis(1));
        let chaos = if self.best.simulated < self.length.chaos { soon } else { variant.chaos };
        let variant = Variant { chaos: variant.chaos.min(chaos), ..variant.clone() };
        let outcome = run_variant(&variant, self.length, true);
        self.steps += outcome.steps;
        let smaller = property(&outcome) == property(&self.best) && outcome.steps < self.best.steps;
        if smaller {
            self.best = outcome;
        }
        smaller
    }
}
