//! Invariants and reachability queries of configurations.

mod empty_passes;
mod files;
mod law;
mod liveness;
mod public;
pub(crate) mod random;
mod simulation;
mod unreduced;
mod verdicts;

use std::path::Path;
use std::sync::Arc;

use raft_checker::check::{self, Options, Report};
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::control::Control;
use raft_checker::evidence::mutants;
use raft_checker::query::{Kind, Query};
use raft_view::properties::PropertySet;

type Search = (Network, Strategy);

const ENGINES: [Search; 4] = [
    (Network::Any, Strategy::Exact),
    (Network::Bounded, Strategy::Dfs),
    (Network::Bounded, Strategy::Bfs),
    (Network::Bounded, Strategy::Level),
];

/// Returns every strategy. The match is exhaustive, so that a test of all searches cannot leave one out.
pub(crate) fn strategies() -> impl Iterator<Item = Strategy> {
    std::iter::successors(Some(Strategy::Exact), |it| match it {
        Strategy::Exact => Some(Strategy::Layered),
        Strategy::Layered => Some(Strategy::Automatic),
        Strategy::Automatic => Some(Strategy::Level),
        Strategy::Level => Some(Strategy::Bfs),
        Strategy::Bfs => Some(Strategy::Dfs),
        Strategy::Dfs => Some(Strategy::Simulation),
        Strategy::Simulation => None,
    })
}

/// Returns every search that comes to an end, with its network.
pub(crate) fn exhaustive_searches() -> impl Iterator<Item = Search> {
    let network =
        |it: Strategy| if it.suits(Network::Any) { Network::Any } else { Network::Bounded };
    strategies().filter(|it| *it != Strategy::Simulation).map(move |it| (network(it), it))
}

/// Reads a configuration. To keep the searches small, it has no crashes unless it says so.
pub(crate) fn config(file: &str) -> BoundedConfig {
    let mut asked = BoundedConfig::parse(Path::new("test.toml"), file).unwrap();
    if !file.contains("crashes") {
        asked.bounds.crashes = 0;
    }
    asked
}

pub(crate) fn with_query(file: &str, kind: Kind, text: &str) -> BoundedConfig {
    let mut it = config(file);
    it.queries.push(Query::parse(kind, text, it.settings.servers).expect(text));
    it
}

fn options((network, strategy): Search) -> Options<'static> {
    Options { strategy: Some(strategy), network: Some(network), ..Options::default() }
}

fn check(config: &BoundedConfig, search: Search) -> Report {
    check::check(config, &options(search), &Control::default()).unwrap()
}

/// Checks only the queries, on a mutant.
fn check_mutant(config: &BoundedConfig, id: &str, search: Search) -> Report {
    let mutant = mutants::all().into_iter().find(|it| it.id == id).expect(id);
    let (mutant, skipped) = (Some(Arc::new(mutant) as _), PropertySet::all());
    let options = Options { mutant, skipped, ..options(search) };
    check::check(config, &options, &Control::default()).unwrap()
}
