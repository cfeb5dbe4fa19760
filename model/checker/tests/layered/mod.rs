//! The evidence that the layered search is sound. `merged::queries` also compares its alarms with the exact search.
//!
//! | file | claim |
//! | --- | --- |
//! | `containment` | every reachable state lies in a cell |
//! | `bugs` | every safety bug raises an alarm, also one that breaks what the search assumes |
//! | `flow` | the threads do not matter, and the search steps aside where it cannot decide |

mod bugs;
mod containment;
mod flow;

use std::sync::Arc;

use raft_checker::cluster::symmetry_check::SymmetryCheck;
use raft_checker::config::{BoundedConfig, Network};
use raft_checker::control::Control;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::layered::{self, Options, Outcome};
use raft_core::Paper;
use raft_view::properties::PropertySet;
use raft_view::protocol::Protocol;

const ONE_THREAD: Options<'_> = Options { threads: 1, symmetry: true, look: None };

fn cluster(
    config: &BoundedConfig,
    protocol: impl Protocol + Send + Sync + 'static,
) -> BoundedCluster {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, protocol);
    cluster.without_futures().with_restarts_apart().watching_growth().with_its_queries()
}

/// Runs the layered search alone, without random runs or a fallback.
fn search(
    config: &BoundedConfig,
    protocol: &(impl Protocol + Clone + Send + Sync + 'static),
    skipped: PropertySet,
    options: Options<'_>,
) -> Outcome {
    let symmetry =
        SymmetryCheck::new(Arc::new(protocol.clone()), config.settings.founders(), &[], 1);
    let cluster = cluster(config, protocol.clone()).skipping(skipped);
    layered::search(&cluster, &symmetry, options, &Control::default())
}

pub(crate) fn of_raft_core(config: &BoundedConfig) -> Outcome {
    search(config, &Paper, PropertySet::default(), ONE_THREAD)
}
