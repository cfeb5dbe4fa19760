//! The sizes of the built-in configurations, by the baseline that this program was built with.

use raft_verify_clusters::growth_limit::GrowthLimit;

const BASELINE: &str = include_str!(concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/",
    env!("REPOSITORY"),
    "/specs/baseline.toml"
));

/// Returns the limit of a configuration, if the baseline has it.
pub(crate) fn growth_limit(name: &str) -> Option<GrowthLimit> {
    // Parsing the whole baseline would take longer than most searches.
    let heading = format!("name = \"{name}\"");
    let entry = BASELINE.lines().skip_while(|line| *line != heading);
    let number = |key: &str| entry.clone().find_map(|line| line.strip_prefix(key)?.parse().ok());
    Some(GrowthLimit { states: number("states = ")?, transitions: number("transitions = ")? })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use raft_checker::config::{Catalog, Strategy, Tier};
    use raft_checker::evidence::baseline::Baseline;

    use super::*;

    #[test]
    fn every_default_configuration_has_the_limit_of_its_baseline() {
        let baseline = Baseline::parse(Path::new("baseline"), BASELINE).unwrap();
        let defaults = Catalog::embedded().unwrap().choose(&[], Some(Tier::Smoke)).unwrap();
        for config in defaults.into_iter().filter(|it| it.strategy != Some(Strategy::Layered)) {
            let counts = &baseline.get(&config.name, config.network).expect(&config.name).counts;
            let (states, transitions) = (counts["states"], counts["transitions"]);
            assert_eq!(growth_limit(&config.name), Some(GrowthLimit { states, transitions }));
        }
    }
}
