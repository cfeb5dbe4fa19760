//! The options of a check: everything that is not part of its configuration.

use raft_explore::any_network::Scale;
use raft_trace::Action;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;
use raft_view::verdict::Network;

use crate::cluster::server::Server;
use crate::config::{BoundedConfig, Strategy};

/// A callback for the local transitions of a complete search: pairs of a server's state and an action. Transitions that
/// differ only by a renaming of the servers are passed once.
pub type OnTransitions<'a> = dyn Fn(&[(&Server, Action)]) + Sync + 'a;

/// How to check a configuration. By default, one thread checks all properties of raft-core, with symmetry reduction.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Options<'a> {
    /// The search to use instead of the configuration's own, if it suits the network.
    pub strategy: Option<Strategy>,
    /// The network to use instead of the configuration's own.
    pub network: Option<Network>,
    /// The number of threads.
    pub threads: usize,
    /// Whether to use symmetry reduction: states that differ by a renaming of the servers count as one.
    pub symmetry: bool,
    /// Whether even the recorded raft-core has to show that it treats all ids alike, and no verdict holds if it does not.
    pub requires_symmetry: bool,
    /// The seed of [`Strategy::Simulation`].
    pub seed: u64,
    /// The built-in properties that are not checked, beside those in the configuration's `except`. No trace records them.
    pub skipped: PropertySet,
    /// A protocol that the servers run instead of the paper's rules.
    pub mutant: Option<SharedProtocol>,
    /// Whether to count how often each kind of action takes effect.
    pub counts_actions: bool,
    /// Whether every action that the bounds permit must take effect, even if the configuration lists the properties that
    /// it must exercise.
    pub demands_all_actions: bool,
    /// Checkpoints and other processes. They apply only over any network, and force the exact search.
    pub scale: Scale,
    /// Receives the local transitions. After the layered search, it gets only some, and no run need reach them.
    pub on_transitions: Option<&'a OnTransitions<'a>>,
    /// Receives those of a complete exact search again, with the deliveries that make no difference. Conformance needs them.
    pub on_all_transitions: Option<&'a OnTransitions<'a>>,
    /// For up to three servers, the number of states after which [`Strategy::Automatic`] switches to the layered search.
    pub max_exact_states: u64,
    /// The number of random steps that may confirm a suspicion of the layered search. It gets fewer if another search can help.
    pub max_random_steps: u64,
    /// The number of states in the fair runs from one state, beyond which a liveness property is undecided.
    pub max_fair_states: usize,
}

impl Default for Options<'_> {
    fn default() -> Self {
        Options {
            strategy: None,
            network: None,
            threads: 1,
            symmetry: true,
            requires_symmetry: false,
            seed: 0,
            skipped: PropertySet::default(),
            mutant: None,
            counts_actions: false,
            demands_all_actions: false,
            scale: Scale::default(),
            on_transitions: None,
            on_all_transitions: None,
            // These take a few seconds, and about a minute.
            max_exact_states: 100_000,
            max_random_steps: 10_000_000,
            max_fair_states: crate::fair_runs::MAX_STATES,
        }
    }
}

impl Options<'_> {
    /// Returns the network over which a configuration is checked.
    pub fn network_for(&self, config: &BoundedConfig) -> Network {
        self.network.unwrap_or(config.network)
    }

    /// Returns the search that is asked for: by these options, by the configuration, or as the network's default.
    pub fn strategy_for(&self, config: &BoundedConfig) -> Strategy {
        let network = self.network_for(config);
        let default = if network == Network::Any { Strategy::Exact } else { Strategy::Dfs };
        let mut named = self.strategy.into_iter().chain(config.strategy);
        named.find(|it| it.suits(network)).unwrap_or(default)
    }
}
