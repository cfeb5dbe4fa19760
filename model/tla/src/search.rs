//! The side of `raftcheck` in both comparisons.

use raft_checker::any_network::{Exploration, Options};
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::search;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_core::Paper;
use raft_view::verdict::Network;

use crate::error::Error;

/// Explores a configuration over any network, to its end or to a violation.
pub(crate) fn over_any_network(
    config: &BoundedConfig,
    options: Options,
    control: &Control,
) -> Result<Exploration<BoundedCluster>, Error> {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, Paper);
    let explored = search::over_any_network(cluster, options, control);
    not_stopped(control)?;
    if options.prune && !explored.outcome.removals_hold {
        return over_any_network(config, Options { prune: false, ..options }, control);
    }
    Ok(explored)
}

pub(crate) fn not_stopped(control: &Control) -> Result<(), Error> {
    control.stopped().map_or(Ok(()), |reason| Err(Error::Stopped(reason)))
}
