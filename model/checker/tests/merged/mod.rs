//! The evidence that the merged search is sound. The exact search is the reference.
//!
//! | file | claim |
//! | --- | --- |
//! | `containment` | every reachable state lies in a cell |
//! | `counts` | threads and symmetry reduction do not change the cells |
//! | `features` | the few combinations that are checked show all that a cell breaks |
//! | `mutants` | every safety bug raises an alarm, and gets a counterexample |
//! | `queries` | random queries get the exact search's verdict |
//! | `flow` | which engine runs, and what becomes of a suspicion |
//! | `samples` | the random configurations that several of these use |

mod containment;
mod counts;
mod features;
mod flow;
pub(crate) mod mutants;
mod queries;
pub(crate) mod samples;

use raft_checker::check::{self, Report};
use raft_checker::config::{BoundedConfig, Catalog, Network, Strategy};
use raft_checker::control::Control;
use raft_checker::evidence::mutants::{Mutant, all as all_mutants};
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::merged::{self, Detail, Key, RaftPartition};
use raft_core::Paper;
use raft_explore::merged::{Look, Options, Outcome};
use raft_view::properties::Witness;

const ONE_THREAD: Options = Options { threads: 1, symmetry: true };

/// The witnesses that cells must show. `AppliedEverywhere` reads all servers at once, so the features do not cover it.
const WITNESSES_OF_CELLS: u64 = !Witness::AppliedEverywhere.bit();

fn cluster(config: &BoundedConfig) -> BoundedCluster {
    BoundedCluster::new(config.clone(), Network::Any, Paper).without_futures()
}

fn mutated_cluster(config: &BoundedConfig, mutant: &Mutant) -> BoundedCluster {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, mutant.clone());
    cluster.with_restarts_apart().without_futures().watching_growth()
}

pub(crate) fn built_in(name: &str) -> BoundedConfig {
    Catalog::embedded().unwrap().find(name).unwrap()
}

pub(crate) fn mutant(id: &str) -> Mutant {
    all_mutants().into_iter().find(|it| it.id == id).expect(id)
}

/// Runs the merged search alone, without random runs or a fallback.
fn search(
    cluster: &BoundedCluster,
    detail: Detail,
    options: Options,
    look: Option<&Look<'_, BoundedCluster>>,
) -> Outcome<Key> {
    let partition = RaftPartition::new(cluster, detail);
    merged::search(cluster, &partition, options, &Control::default(), look).outcome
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

/// Returns whether the merged search gave the verdict, without a fallback to the exact search.
fn is_by_cells(checked: &Report) -> bool {
    checked.merged.as_ref().is_some_and(|it| it.counts_cells)
}
