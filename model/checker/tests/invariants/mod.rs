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

use raft_checker::any_network::Scale;
use raft_checker::bounded_network::stateright::Strategy::{Bfs, Dfs};
use raft_checker::check::{Checked, Options, Strategy, Task, check_task};
use raft_checker::config::{Network, QueriedConfig};
use raft_checker::control::Control;
use raft_checker::query::{Kind, Query};

type Engine = (Network, Strategy);

const ENGINES: [Engine; 4] = [
    (Network::Any, Strategy::Level),
    (Network::Bounded, Strategy::Stateright(Dfs)),
    (Network::Bounded, Strategy::Stateright(Bfs)),
    (Network::Bounded, Strategy::Level),
];

/// Reads a configuration. To keep the searches small, it has no crashes unless it says so.
pub(crate) fn config(file: &str) -> QueriedConfig {
    let mut queried = QueriedConfig::parse(Path::new("test.toml"), file).unwrap();
    queried.default_crashes_for(Network::Bounded);
    queried
}

pub(crate) fn with_query(file: &str, kind: Kind, text: &str) -> QueriedConfig {
    let mut it = config(file);
    it.queries.push(Query::parse(kind, text, it.config.settings.servers).expect(text));
    it
}

fn check(task: &Task<'_>, (network, strategy): Engine) -> Checked {
    let options = Options { strategy, threads: 1, symmetry: true, network: Some(network) };
    check_task(task, options, &Scale::default(), &Control::default(), &mut |_| {}).unwrap()
}
