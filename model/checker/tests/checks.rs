//! Whole checks over any network, for the tests of other files.

use raft_checker::check::{self, Report};
use raft_checker::config::{BoundedConfig, Catalog, Network, Strategy};
use raft_checker::control::Control;
use raft_checker::evidence::mutants::{Mutant, all as all_mutants};

pub(crate) fn built_in(name: &str) -> BoundedConfig {
    Catalog::embedded().unwrap().find(name).unwrap()
}

pub(crate) fn mutant(id: &str) -> Mutant {
    all_mutants().into_iter().find(|it| it.id == id).expect(id)
}

/// Returns options whose limits suit tiny configurations.
pub(crate) fn tiny(strategy: Strategy) -> check::Options<'static> {
    check::Options { max_exact_states: 10, max_random_steps: 25_000, ..over_any_network(strategy) }
}

pub(crate) fn over_any_network(strategy: Strategy) -> check::Options<'static> {
    check::Options {
        strategy: Some(strategy),
        network: Some(Network::Any),
        ..check::Options::default()
    }
}

pub(crate) fn checked(config: &BoundedConfig, options: &check::Options<'_>) -> Report {
    check::check(config, options, &Control::default()).unwrap()
}
