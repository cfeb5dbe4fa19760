//! Aborts the search of a built-in configuration when it grows far beyond the size recorded in the baseline (the last
//! accepted results).
//!
//! A bug in raft-core can make the state space infinite without violating any property. With this limit, that
//! configuration is reported as INCOMPLETE and the remaining configurations still run. It suits only the exact search:
//! the progress of a layered search counts cells and random steps.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use raft_checker::control::{Control, Progress, StopReason};
use raft_checker::evidence::baseline::Entry;
use raft_cli::progress::INTERVAL;
use raft_support::watchdog::watched;

/// A search may reach `FACTOR` times the baseline's counts, plus `MORE_STATES` states and `MORE_TRANSITIONS`
/// transitions. The margin is needed because the progress counters include states that the search later discards, and
/// because a violation triggers a second search for the shortest counterexample.
const FACTOR: u64 = 4;
const MORE_STATES: u64 = 500_000;
const MORE_TRANSITIONS: u64 = 5_000_000;

/// The time limit, which catches a search that becomes slower instead of larger. The slowest configuration in the
/// baseline normally takes seconds.
const MAX_TIME: Duration = Duration::from_mins(5);

/// The numbers of states and transitions that the baseline records for a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrowthLimit {
    pub states: u64,
    pub transitions: u64,
}

impl GrowthLimit {
    /// The limit of a search that only adds to a violation, which the user is waiting to see. It takes about a minute.
    pub(crate) const AFTER_VIOLATION: GrowthLimit =
        GrowthLimit { states: 1_000_000, transitions: 20_000_000 };

    /// Returns the limit for a baseline entry, or `None` if the entry lacks either count.
    pub(crate) fn of(entry: &Entry) -> Option<GrowthLimit> {
        let count = |name| entry.counts.get(name).copied();
        Some(GrowthLimit { states: count("states")?, transitions: count("transitions")? })
    }

    /// Returns whether a search has exceeded the limit on states, transitions or time.
    pub fn is_passed(self, progress: &Progress, elapsed: Duration) -> bool {
        progress.distinct.load(Relaxed) > FACTOR * self.states + MORE_STATES
            || progress.transitions.load(Relaxed) > FACTOR * self.transitions + MORE_TRANSITIONS
            || elapsed > MAX_TIME
    }

    /// Runs a search that has a limit of its own beside other searches, and stops it there.
    pub(crate) fn enforce<T>(self, control: &Control, search: impl FnOnce() -> T) -> T {
        let started = Instant::now();
        let look = || {
            if self.is_passed(&control.progress, started.elapsed()) {
                control.stop(StopReason::GrowthLimit);
            }
        };
        watched(INTERVAL, look, search)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_passes_the_limit_far_beyond_its_baseline_only() {
        let (limit, progress) =
            (GrowthLimit { states: 1000, transitions: 1000 }, Progress::default());
        progress.add(400_000, 400_000);
        assert!(!limit.is_passed(&progress, Duration::ZERO));
        progress.add(400_000, 0);
        assert!(limit.is_passed(&progress, Duration::ZERO));
    }

    #[test]
    fn a_search_that_grows_for_ever_is_stopped() {
        let control = Control::default();
        GrowthLimit { states: 1, transitions: 1 }.enforce(&control, || {
            while control.stopped().is_none() {
                control.progress.add(1, 1);
            }
        });
        assert_eq!(control.stopped(), Some(StopReason::GrowthLimit));
    }
}
