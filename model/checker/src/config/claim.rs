//! What a configuration claims when it holds, in one sentence.

use raft_support::quantity::counted;
use raft_view::bounds::{self, Budget};
use raft_view::verdict::Network;

use crate::cluster::budget::Bounds;
use crate::config::BoundedConfig;

/// Returns the claim: what may happen any number of times, and then what is bounded.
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

/// Returns the claim for some bounds, and a network that is given in words.
pub fn claim_over(network: &str, bounds: &Bounds) -> String {
    bounds::claim(network, bounds.max_term, &budgets(bounds))
}

/// Returns the bounds on what happens beside terms and messages.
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
