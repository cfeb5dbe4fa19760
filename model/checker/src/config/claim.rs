//! Formats the scope of a successful check as one sentence, so that a verdict states its bounds.

use raft_support::quantity::counted;
use raft_view::bounds::{self, Budget};
use raft_view::verdict::Network;

use crate::cluster::budget::Bounds;
use crate::config::BoundedConfig;

/// Describes the scope of a configuration: first the unbounded kinds of events, then the bounds. For example:
///
/// `any network, any number of crashes; up to 2 terms and 1 command`
pub fn claim(config: &BoundedConfig) -> String {
    let Bounds { in_flight, heartbeats, .. } = config.bounds;
    let network = match config.network {
        Network::Any => "any network".to_owned(),
        Network::Bounded => format!(
            "{} in flight, {}",
            counted(in_flight as u64, "message"),
            counted(heartbeats.into(), "heartbeat")
        ),
    };
    claim_over(&network, &config.bounds)
}

/// Describes the scope like [`claim`], given the bounds and a description of the network.
pub fn claim_over(network: &str, bounds: &Bounds) -> String {
    bounds::claim(network, bounds.max_term, &budgets(bounds))
}

/// Returns the budgets for commands, reads, crashes, snapshots, leadership transfers and membership changes.
pub(crate) fn budgets(bounds: &Bounds) -> [(Budget, u8); 6] {
    [
        (Budget::Commands, bounds.proposals),
        (Budget::Reads, bounds.reads),
        (Budget::Crashes, bounds.crashes),
        (Budget::Snapshots, bounds.snapshots),
        (Budget::Transfers, bounds.transfers),
        (Budget::Changes, bounds.changes),
    ]
}
