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
        let BoundedConfig { settings, bounds, .. } = &self.config;
        let mut cluster = state.cluster.clone();
        let broken = cluster.act(settings, &Paper, &action).ok()?.broken.that_end_search();
        let is_step = cluster.in_flight().count() <= bounds.in_flight && cluster != state.cluster;
        let used = bounds.count(state.used, &action);
        is_step.then_some(StaterightState { cluster, broken, used })
    }

    fn properties(&self) -> Vec<Condition<Self>> {
        vec![Condition::always("every property holds", |_, state: &StaterightState| {
            state.broken.is_empty()
        })]
    }
}
