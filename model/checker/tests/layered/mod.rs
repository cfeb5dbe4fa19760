//! The evidence that the layered search is sound.
//!
//! | file | claim |
//! | --- | --- |
//! | `containment` | every reachable state lies in a cell |
//! | `bugs` | every safety bug raises an alarm, also one that breaks what the search assumes |
//! | `disks_and_guesses`, `aimed_bugs` | so does one that hides in a pending write or in a leader's guess |
//! | `queries` | random queries get the exact search's verdict |
//! | `suspicions` | which search runs, and what becomes of a suspicion |
//! | `flow` | the threads do not matter, and the search steps aside where it cannot decide |

mod aimed_bugs;
mod bugs;
mod containment;
mod disks_and_guesses;
mod flow;
mod queries;
mod suspicions;

use std::sync::Arc;

use raft_checker::config::{BoundedConfig, Network};
use raft_checker::control::Control;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::layered::{self, Options, Outcome};
use raft_core::Paper;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;

const ONE_THREAD: Options<'_> =
    Options { threads: 1, symmetry: true, all_guesses: true, look: None };

fn cluster(config: &BoundedConfig, protocol: SharedProtocol) -> BoundedCluster {
    let cluster = BoundedCluster::running(config.clone(), Network::Any, protocol);
    cluster.without_futures().with_restarts_apart().watching_growth().with_its_queries()
}

/// Runs the layered search alone, without random runs, a fallback or the check of symmetry.
fn search(
    config: &BoundedConfig,
    protocol: SharedProtocol,
    skipped: PropertySet,
    options: Options<'_>,
) -> Outcome {
    let unchecked = config.symmetry_check(None, Vec::new(), 1);
    let cluster = cluster(config, protocol).skipping(skipped);
    layered::search(&cluster, &unchecked, options, &Control::default())
}

pub(crate) fn of_raft_core(config: &BoundedConfig) -> Outcome {
    search(config, Arc::new(Paper), PropertySet::default(), ONE_THREAD)
}
