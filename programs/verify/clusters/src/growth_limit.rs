//! The limit of a built-in configuration that grows far beyond its baseline.
//!
//! A wrong line in raft-core can make a search endless without breaking a property. Then that configuration is
//! INCOMPLETE, and the others still run.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use raft_checker::control::{Progress, StopReason};
use raft_checker::evidence::baseline::Entry;
use raft_cli::quantity::count;
use raft_view::verdict::Report;

/// How many times its baseline a search may have, and how many states and transitions besides. A search counts
/// states that it drops later, and after a violation it searches again for a shortest run.
const FACTOR: u64 = 4;
const MORE_STATES: u64 = 500_000;
const MORE_TRANSITIONS: u64 = 5_000_000;

/// For a search that gets slower instead of larger. The longest with a baseline takes seconds.
const MAX_TIME: Duration = Duration::from_mins(5);

/// The size of a configuration in the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrowthLimit {
    pub states: u64,
    pub transitions: u64,
}

impl GrowthLimit {
    /// Returns the limit for an entry of a baseline.
    pub(crate) fn of(entry: &Entry) -> Option<GrowthLimit> {
        let count = |name| entry.counts.get(name).copied();
        Some(GrowthLimit { states: count("states")?, transitions: count("transitions")? })
    }

    /// Returns whether a search has passed the limit.
    pub fn is_passed(self, progress: &Progress, elapsed: Duration) -> bool {
        progress.distinct.load(Relaxed) > FACTOR * self.states + MORE_STATES
            || progress.transitions.load(Relaxed) > FACTOR * self.transitions + MORE_TRANSITIONS
            || elapsed > MAX_TIME
    }

    /// Words the reason for INCOMPLETE, if a search has passed the limit.
    pub fn explain(self, report: &mut Report) {
        if report.incomplete_because == Some(StopReason::MemoryLimit.sentence()) {
            let sentence = format!(
                "the search grew far beyond its baseline of {} states; `raftcheck check` with --time-limit lifts this cap",
                count(self.states)
            );
            // Reports hold static texts, so this one is leaked, once for a check.
            report.incomplete_because = Some(sentence.leak());
        }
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
}
