//! A direct, unoptimized stateright [`Model`] of a configuration's cluster, for stateright's Explorer and as a
//! reference in tests. **`cargo verify` and `raftcheck check` do not search this model.** They run stateright on a
//! compact encoding of the same states, in [`raft_explore::bounded_network::stateright`].
//!
//! Each property is a named `always`, and each witness a `sometimes`. `examples/explorer.rs` opens the model in
//! stateright's Explorer.
//!
//! This model enumerates the states independently of [`crate::search::bounded_cluster`], but with the same actions and
//! bounds as that system has over a bounded network. A test checks that their state counts agree.

use std::fmt;

use itertools::Itertools as _;
use raft_core::Paper;
use raft_trace::{Action, ClusterTrace};
use raft_view::diagram::{Theme, svg};
use raft_view::notation::{describe_action, describe_envelope};
use raft_view::properties::{Property, PropertySet, Witness, WitnessSet};
use stateright::{Model, Path, Property as Condition};

use crate::cluster::Cluster;
use crate::cluster::budget::{self, Used};
use crate::cluster::server_view::describe_server_in_detail;
use crate::config::BoundedConfig;
use crate::config::script::Start;
use crate::node_properties::can_recover::KnownRecoveries;
use crate::node_properties::property_checks::check_recovery;
use crate::runs::replay::Replay;

/// The model of a bounded configuration, under the paper's rules.
pub struct StaterightModel {
    config: BoundedConfig,
    witnesses: WitnessSet,
    known_recoveries: KnownRecoveries,
}

/// A state of the model. Its `Debug` output has a line for each server, message in flight and broken property.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct StaterightState {
    /// The cluster.
    pub cluster: Cluster,
    /// The properties that the step to this state broke.
    pub broken: PropertySet,
    /// The witnesses that the step to this state reached, restricted to the model's `sometimes` properties.
    witnessed: WitnessSet,
    used: Used,
}

impl StaterightModel {
    /// Makes the model of a configuration. Its `sometimes` properties are the witnesses of the configuration's
    /// `properties`, so `assert_properties` fails if one of those holds vacuously.
    pub fn new(config: BoundedConfig) -> StaterightModel {
        let witnesses =
            config.properties.unwrap_or_default().iter().map(Property::witness).collect();
        StaterightModel { config, witnesses, known_recoveries: KnownRecoveries::default() }
    }

    /// Replaces the witnesses that are `sometimes` properties. States that differ in them count as distinct.
    pub fn with_witnesses(self, witnesses: impl IntoIterator<Item = Witness>) -> StaterightModel {
        StaterightModel { witnesses: witnesses.into_iter().collect(), ..self }
    }

    /// Returns whether a trace is a run of this model, which begins with the script.
    #[doc(hidden)]
    pub fn has_run(&self, ClusterTrace { settings, actions, .. }: &ClusterTrace) -> bool {
        let Start { mut cluster, mut used, actions: script, .. } =
            self.config.script().start(&Paper);
        let bounds = &self.config.bounds;
        let mut is_within_bounds = |action| {
            let is_enabled = budget::possible(&cluster, settings, bounds, used).contains(action);
            used = bounds.count(used, action);
            is_enabled
                && cluster.act(settings, &Paper, action).is_ok()
                && cluster.in_flight().count() <= bounds.in_flight
        };
        *settings == self.config.settings
            && actions.iter().zip(&script).all(|(own, scripted)| own == scripted)
            && actions.iter().skip(script.len()).all(&mut is_within_bounds)
    }

    fn state(
        &self,
        cluster: Cluster,
        used: Used,
        (mut broken, mut witnessed): (PropertySet, WitnessSet),
    ) -> StaterightState {
        let config = &self.config;
        let results = [
            config.runs_schedules().then(|| config.check_schedules(&Paper, &cluster)),
            config.recover.then(|| {
                check_recovery(&config.settings, &Paper, &cluster, &self.known_recoveries)
            }),
        ];
        for found in results.into_iter().flatten() {
            broken.extend(found.0);
            witnessed.extend(found.1);
        }
        let witnessed = WitnessSet::from_bits(witnessed.bits() & self.witnesses.bits());
        StaterightState { cluster, broken, witnessed, used }
    }

    fn checks(&self, property: Property) -> bool {
        match property {
            Property::CanRecover => self.config.recover,
            Property::RecoversOnAnyGraph => self.config.recover_on_any_graph,
            _ => true,
        }
    }
}

impl Model for StaterightModel {
    type State = StaterightState;
    type Action = Action;

    fn init_states(&self) -> Vec<StaterightState> {
        let Start { cluster, used, broken, .. } = self.config.script().start(&Paper);
        vec![self.state(cluster, used, (broken, WitnessSet::default()))]
    }

    fn actions(&self, state: &StaterightState, actions: &mut Vec<Action>) {
        let BoundedConfig { settings, bounds, .. } = &self.config;
        actions.extend(budget::possible(&state.cluster, settings, bounds, state.used));
    }

    fn next_state(&self, state: &StaterightState, action: Action) -> Option<StaterightState> {
        let BoundedConfig { settings, bounds, .. } = &self.config;
        let mut cluster = state.cluster.clone();
        let seen = cluster.act(settings, &Paper, &action).ok()?;
        let is_step = cluster.in_flight().count() <= bounds.in_flight && cluster != state.cluster;
        let used = bounds.count(state.used, &action);
        is_step.then(|| self.state(cluster, used, (seen.broken, seen.witnessed)))
    }

    fn properties(&self) -> Vec<Condition<Self>> {
        let all = Condition::always("every property holds", |_, state: &StaterightState| {
            state.broken.is_empty()
        });
        let rows = || Property::ALL.into_iter().zip(CONDITIONS);
        let always = rows()
            .filter(|(property, _)| self.checks(*property))
            .map(|(property, [holds, _])| Condition::always(property.name(), holds));
        let sometimes = rows()
            .filter(|(property, _)| self.witnesses.contains(property.witness()))
            .map(|(property, [_, occurs])| Condition::sometimes(property.witness().name(), occurs));
        std::iter::once(all).chain(always).chain(sometimes).collect()
    }

    fn format_action(&self, action: &Action) -> String {
        describe_action(action)
    }

    fn as_svg(&self, path: Path<StaterightState, Action>) -> Option<String> {
        let actions = [self.config.script().start(&Paper).actions, path.into_actions()].concat();
        Some(svg(&Replay::run(&self.config.settings, &actions).ok()?, "", Theme::Auto))
    }
}

/// Generates the predicates of each property and of its witness. Stateright takes function pointers, which cannot
/// capture a property, so each row needs its own closures.
macro_rules! conditions {
    ($($row:literal)+) => {
        [$([
            |_, state| !state.broken.contains(Property::ALL[$row]),
            |_, state| state.witnessed.contains(Witness::ALL[$row]),
        ]),+]
    };
}

type Predicate = fn(&StaterightModel, &StaterightState) -> bool;

const CONDITIONS: [[Predicate; 2]; Property::ALL.len()] =
    conditions!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26);

impl fmt::Debug for StaterightState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StaterightState { cluster, broken, .. } = self;
        let servers =
            cluster.servers.iter().map(|it| format!("{} {}", it.id, describe_server_in_detail(it)));
        let messages = cluster.in_flight().map(describe_envelope);
        let broken = broken.iter().map(|property| format!("VIOLATED {}", property.name()));
        write!(out, "{}", servers.chain(messages).chain(broken).format("\n"))
    }
}
