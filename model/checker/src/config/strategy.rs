//! The searches that a check can run.

use raft_view::verdict::Network;
use serde::{Deserialize, Serialize};

/// A search: the flag `--strategy`. A file's key `strategy` takes only the exhaustive searches over any network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// Over any network: visits every state.
    Exact,
    /// Over any network: covers every state, one term after the other. Far faster for large bounds. It visits cells, which
    /// may contain states and steps that no run has.
    #[serde(alias = "merged")]
    Layered,
    /// Over any network: exact while the search is small, and then layered.
    Automatic,
    /// Over a bounded network: breadth first, one level at a time.
    #[serde(skip)]
    Level,
    /// Over a bounded network: stateright's breadth-first search.
    #[serde(skip)]
    Bfs,
    /// Over a bounded network: stateright's depth-first search.
    #[serde(skip)]
    Dfs,
    /// Over either network: guided random runs, until a limit is reached.
    #[serde(skip)]
    Simulation,
}

impl Strategy {
    /// Returns whether the search can explore this network.
    pub fn suits(self, network: Network) -> bool {
        match self {
            Strategy::Exact | Strategy::Layered | Strategy::Automatic => network == Network::Any,
            Strategy::Level | Strategy::Bfs | Strategy::Dfs => network == Network::Bounded,
            Strategy::Simulation => true,
        }
    }
}
