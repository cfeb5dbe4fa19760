//! Translates a run that a search has found into [`Action`]s, which a plain [`Cluster`] can replay.
//!
//! A search begins after the configuration's script (a fixed prefix of actions), and in the unbounded network model it
//! takes two shortcuts: a delivered message stays in flight, and a crash may be one step with its restart. The
//! translation prepends the script and makes both shortcuts explicit, so the result replays from the first boot of the
//! cluster.

use raft_core::NodeId;
use raft_explore::RunStep;
use raft_trace::{Action, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::Cluster;
use crate::config::BoundedConfig;
use crate::config::script::Start;
use crate::search::bounded_cluster::{BoundedCluster, restart_after};

impl BoundedCluster {
    /// Like [`any_network_actions`], but adds restarts only if this system fuses them with crashes.
    pub fn plain_actions(&self, steps: Vec<RunStep<BoundedCluster>>) -> Vec<Action> {
        plain_actions(self.config(), self.protocol(), steps, self.fuses_restarts())
    }
}

/// Returns the actions of the configuration's script, followed by the steps of a run over the bounded network.
pub fn actions(
    config: &BoundedConfig,
    protocol: &dyn Protocol,
    steps: Vec<RunStep<BoundedCluster>>,
) -> Vec<Action> {
    let mut actions = config.script().start(protocol).actions;
    actions.extend(steps.into_iter().map(plain_action));
    actions
}

/// Converts a step of a search to an action of the plain cluster.
#[doc(hidden)]
pub fn plain_action(step: RunStep<BoundedCluster>) -> Action {
    match step {
        RunStep::Act(place, action) => action.of(NodeId(place as u64 + 1)),
        RunStep::Receive(message) => Action::Deliver(message),
        RunStep::Lose(message) => Action::Drop(message),
        RunStep::Repeat(message) => Action::Duplicate(message),
    }
}

/// Returns the actions of the configuration's script, followed by the steps of a run over the unbounded network model.
/// In the plain cluster, a delivery removes the message from the network, so a message that is delivered again later is
/// duplicated first. If crashes are unbounded, each crash is followed by its restart.
pub fn any_network_actions(
    config: &BoundedConfig,
    protocol: &dyn Protocol,
    steps: Vec<RunStep<BoundedCluster>>,
) -> Vec<Action> {
    plain_actions(config, protocol, steps, true)
}

fn plain_actions(
    config: &BoundedConfig,
    protocol: &dyn Protocol,
    steps: Vec<RunStep<BoundedCluster>>,
    adds_restarts: bool,
) -> Vec<Action> {
    let Start { cluster, actions: mut all, .. } = config.script().start(protocol);
    let steps = actions(config, protocol, steps).split_off(all.len());
    let with_restart = |step: Action| {
        let restart = restart_after(config, &step).filter(|_| adds_restarts);
        std::iter::once(step).chain(restart)
    };
    let steps: Vec<Action> = steps.into_iter().flat_map(with_restart).collect();
    all.extend(with_repetitions(&config.settings, protocol, cluster, &steps));
    all
}

/// Translates `steps`, a run over the unbounded network model that starts in `cluster`, for the plain cluster. Inserts
/// a duplication before each delivery of a message's last copy if the run delivers that message again later.
pub(crate) fn with_repetitions(
    settings: &Settings,
    protocol: &dyn Protocol,
    mut cluster: Cluster,
    steps: &[Action],
) -> Vec<Action> {
    let mut all = Vec::new();
    for (place, step) in steps.iter().enumerate() {
        if let Action::Deliver(envelope) = step
            && cluster.network.get(envelope) == Some(&1)
            && steps[place + 1..].contains(step)
        {
            let repeat = Action::Duplicate(envelope.clone());
            // This cannot fail, because the message is in flight.
            let _ = cluster.act(settings, protocol, &repeat);
            all.push(repeat);
        }
        let _ = cluster.act(settings, protocol, step);
        all.push(step.clone());
    }
    all
}
