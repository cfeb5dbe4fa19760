//! The cluster of a configuration as a model of stateright: slow, but readable.
//!
//! It is an independent way to the states of a configuration, and the source of random runs. It has
//! the same actions under the same bounds as [`crate::bounded_cluster`] over a bounded network; a test
//! compares their counts.

use raft_core::Paper;
use raft_trace::Action;
use raft_view::properties::PropertySet;
use stateright::{Model, Property as Condition};

use crate::cluster::Cluster;
use crate::cluster::budget::{self, Used};
use crate::config::BoundedConfig;
use crate::script::Start;

/// The model of a bounded configuration, under the paper's rules.
pub struct StaterightModel {
    config: BoundedConfig,
}

/// A state of the model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StaterightState {
    /// The cluster.
    pub cluster: Cluster,
    /// The properties that the step to this state broke.
    pub broken: PropertySet,
    used: Used,
}

impl StaterightModel {
    /// Makes the model of a configuration.
    pub fn new(config: BoundedConfig) -> StaterightModel {
        StaterightModel { config }
    }

    fn step(&self, state: &StaterightState, action: &Action) -> Option<StaterightState> {
        let bounds = &self.config.bounds;
        let mut next = state.clone();
        let observation = next.cluster.act(&self.config.settings, &Paper, action).ok()?;
        let in_flight: usize = next.cluster.network.values().sum();
        if in_flight > bounds.in_flight || next.cluster == state.cluster {
            return None;
        }
        next.used = bounds.count_action(next.used, action);
        next.broken = observation.broken.that_end_search();
        Some(next)
    }
}

impl Model for StaterightModel {
    type State = StaterightState;
    type Action = Action;

    fn init_states(&self) -> Vec<StaterightState> {
        let Start { cluster, used, broken, .. } = self.config.script().start(&Paper);
        vec![StaterightState { cluster, broken, used }]
    }

    fn actions(&self, state: &StaterightState, actions: &mut Vec<Action>) {
        let BoundedConfig { settings, bounds, .. } = &self.config;
        actions.extend(budget::possible(&state.cluster, settings, bounds, state.used));
    }

    fn next_state(&self, state: &StaterightState, action: Action) -> Option<StaterightState> {
        self.step(state, &action)
    }

    fn properties(&self) -> Vec<Condition<Self>> {
        vec![Condition::always("every property holds", |_, state: &StaterightState| {
            state.broken.is_empty()
        })]
    }
}
