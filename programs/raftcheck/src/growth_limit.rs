//! The limit of a built-in configuration that grows far beyond its baseline.
//!
//! A wrong line in raft-core can make a search endless without breaking a property. Then that configuration is
//! INCOMPLETE, and the others still run.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use raft_checker::control::Progress;
use raft_cli::quantity::count;

const BASELINE: &str = include_str!(concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/",
    env!("REPOSITORY"),
    "/specs/baseline.toml"
));

/// How many times its baseline a search may have, and how many states and transitions besides. A search counts
/// states that it drops later, and after a violation it searches again for a shortest run.
const FACTOR: u64 = 4;
const MORE_STATES: u64 = 500_000;
const MORE_TRANSITIONS: u64 = 5_000_000;

/// For a search that gets slower instead of larger. The longest with a baseline takes seconds.
const MOST_TIME: Duration = Duration::from_mins(5);

/// The size of a configuration in the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct GrowthLimit {
    states: u64,
    transitions: u64,
}

impl GrowthLimit {
    /// Returns the limit of a configuration, if the baseline has it.
    pub(crate) fn of(name: &str) -> Option<GrowthLimit> {
        // Parsing the whole baseline would take longer than most searches.
        let heading = format!("name = \"{name}\"");
        let entry = BASELINE.lines().skip_while(|line| *line != heading);
        let number =
            |key: &str| entry.clone().find_map(|line| line.strip_prefix(key)?.parse().ok());
        Some(GrowthLimit { states: number("states = ")?, transitions: number("transitions = ")? })
    }

    /// Returns whether a search has passed the limit.
    pub(crate) fn is_passed(self, progress: &Progress, elapsed: Duration) -> bool {
        progress.distinct.load(Relaxed) > FACTOR * self.states + MORE_STATES
            || progress.transitions.load(Relaxed) > FACTOR * self.transitions + MORE_TRANSITIONS
            || elapsed > MOST_TIME
    }

    /// Returns the reason for INCOMPLETE.
    pub(crate) fn sentence(self) -> &'static str {
        let states = count(self.states);
        // Reports hold static texts, so this one is leaked, once for a check.
        format!("the search grew far beyond its baseline of {states} states; `raftcheck check` with --time-limit \
            lifts this cap")
            .leak()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use raft_checker::baseline::Baseline;
    use raft_checker::config::{Catalog, Tier};

    use super::*;

    #[test]
    fn every_default_configuration_has_the_limit_of_its_baseline() {
        let baseline = Baseline::parse(Path::new("baseline"), BASELINE).unwrap();
        for config in Catalog::embedded().unwrap().tier(Tier::Smoke) {
            let counts = &baseline.get(&config.name, config.network).expect(&config.name).counts;
            let (states, transitions) = (counts["states"], counts["transitions"]);
            assert_eq!(GrowthLimit::of(&config.name), Some(GrowthLimit { states, transitions }));
        }
    }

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
