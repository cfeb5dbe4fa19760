//! A direct, unoptimized stateright [`Model`] of a configuration's cluster, for stateright's Explorer and as a
//! reference in tests. **`cargo verify` and `raftcheck check` do not search this model.** They run stateright on a
//! compact encoding of the same states, in [`raft_explore::bounded_network::stateright`].
//!
//! Each property and invariant is a named `always`. Each witness and reachability query is a `sometimes`.
//! `examples/explorer.rs` opens the model in stateright's Explorer.
//!
//! This model enumerates the states independently of [`crate::search::bounded_cluster`], but with the same actions and
//! bounds as that system has over a bounded network. A test checks that their state counts agree.

use std::fmt;

use itertools::Itertools as _;
use raft_core::Paper;
use raft_support::text_width::cut;
use raft_trace::Action;
use raft_view::diagram::{Theme, svg};
use raft_view::notation::{describe_action, describe_envelope};
use raft_view::properties::{Property, PropertySet, Witness, WitnessSet};
use stateright::{Model, Path, Property as Condition};

use crate::cluster::Cluster;
use crate::cluster::budget::{self, Used};
use crate::cluster::server_view::describe_server_in_detail;
use crate::config::script::Start;
use crate::config::{BoundedConfig, Network};
use crate::fair_runs::Fairness;
use crate::node_properties::can_recover::KnownRecoveries;
use crate::node_properties::property_checks::{FIGURE_3, check_recovery};
use crate::query::footprint::Aspect;
use crate::query::goals::MAX_GOALS;
use crate::query::run_states::RunStates;
use crate::query::{Kind, Query};
use crate::runs::replay::Replay;

/// The model of a bounded configuration, under the paper's rules.
pub struct StaterightModel {
    config: BoundedConfig,
    witnesses: WitnessSet,
    known_recoveries: KnownRecoveries,
    /// The invariants and reachability queries, each with the name of its condition.
    queries: Vec<(&'static str, Query)>,
    /// The built-in properties that have a condition of their own.
    named: PropertySet,
}

/// A part of a configuration that this model cannot check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Unsupported {
    /// The network is [`Network::Any`].
    #[error(
        "the configuration is for any network, but the Explorer needs a bounded one.\n\
         Set network = \"bounded\", or check it as it is with `raftcheck check`."
    )]
    AnyNetwork,
    /// There is a liveness query, or a table `[fairness]`.
    #[error(
        "the Explorer cannot check `liveness` or `[fairness]`.\n\
         Remove those keys, or check the configuration with `raftcheck check`."
    )]
    Liveness,
}

/// The maximum width of the name of a query's condition, in columns.
const MAX_NAME_WIDTH: usize = 60;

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
    /// A bit for each query whose goal is true in this state or in the step to it: a violated invariant, or a satisfied
    /// reachability query.
    goals: u64,
}

impl StaterightModel {
    /// Makes the model of a configuration. Its `sometimes` properties are the witnesses of the configuration's
    /// `properties`, so `assert_properties` fails if one of those holds vacuously.
    ///
    /// The network is the bounded one, whatever the configuration says. For a user's file, call
    /// [`with_queries`](StaterightModel::with_queries), which ignores nothing.
    pub fn new(config: BoundedConfig) -> StaterightModel {
        let witnesses =
            config.properties.unwrap_or_default().iter().map(Property::witness).collect();
        let (known_recoveries, queries) = Default::default();
        StaterightModel { config, witnesses, known_recoveries, queries, named: PropertySet::all() }
    }

    /// Makes the model of a [valid](BoundedConfig::validate) configuration, with a condition for each of its queries.
    /// Stateright needs static names, so a short text is leaked for each query.
    ///
    /// # Errors
    ///
    /// The part of the configuration that the model would have to ignore.
    pub fn with_queries(config: BoundedConfig) -> Result<StaterightModel, Unsupported> {
        let (queries, fairness) = (config.queries.clone(), config.fairness);
        if fairness != Fairness::default() || queries.iter().any(|it| it.kind == Kind::Liveness) {
            return Err(Unsupported::Liveness);
        }
        if config.network == Network::Any {
            return Err(Unsupported::AnyNetwork);
        }
        // Stateright identifies a condition by its name, so the number keeps equal names apart.
        let named = (1..).zip(queries).map(|(number, query): (u32, Query)| {
            let name = cut(query.name.as_ref().unwrap_or(&query.text), MAX_NAME_WIDTH);
            (&*format!("query {number}: {name}").leak(), query)
        });
        Ok(StaterightModel { queries: named.collect(), ..StaterightModel::new(config) })
    }

    /// Lists only the five properties of the paper's Figure 3 and their witnesses by name. The condition "every property
    /// holds" still checks all others.
    pub fn naming_only_figure_3(self) -> StaterightModel {
        let witnesses = FIGURE_3.into_iter().map(Property::witness);
        let witnesses = witnesses.filter(|it| self.witnesses.contains(*it)).collect();
        StaterightModel { named: FIGURE_3.into_iter().collect(), witnesses, ..self }
    }

    /// Replaces the witnesses that are `sometimes` properties. States that differ in them count as distinct.
    pub fn with_witnesses(self, witnesses: impl IntoIterator<Item = Witness>) -> StaterightModel {
        StaterightModel { witnesses: witnesses.into_iter().collect(), ..self }
    }

    /// Evaluates the queries in `state`, which the actions reach from `start`. Of the earlier states, only those from
    /// step `first` on count.
    fn evaluate_queries(
        &self,
        mut state: StaterightState,
        (start, actions): (&Cluster, &[Action]),
        first: usize,
    ) -> StaterightState {
        if self.queries.is_empty() {
            return state;
        }
        let run = RunStates::of(start.clone(), &self.config.settings, &Paper, actions);
        for (bit, (_, query)) in self.queries.iter().enumerate() {
            let is_met = (first..=actions.len()).any(|it| run.evidence(&query.goal, it).is_some());
            state.goals |= u64::from(is_met) << bit;
            if Query::footprint([query]).sees(Aspect::Reads) {
                state.cluster.history = run.last_history().clone();
            }
        }
        state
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
        StaterightState { cluster, broken, witnessed, used, goals: 0 }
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
        let Start { cluster, used, broken, actions, witnessed } =
            self.config.script().start(&Paper);
        let state = self.state(cluster, used, (broken, witnessed));
        let boot = Cluster::boot(&self.config.settings, &Paper);
        vec![self.evaluate_queries(state, (&boot, &actions), 0)]
    }

    fn actions(&self, state: &StaterightState, actions: &mut Vec<Action>) {
        let BoundedConfig { settings, bounds, .. } = &self.config;
        actions.extend(budget::possible(&state.cluster, settings, &Paper, bounds, state.used));
    }

    fn next_state(&self, state: &StaterightState, action: Action) -> Option<StaterightState> {
        let BoundedConfig { settings, bounds, .. } = &self.config;
        let mut cluster = state.cluster.clone();
        let seen = cluster.act(settings, &Paper, &action).ok()?;
        let is_step = cluster.in_flight().count() <= bounds.in_flight && cluster != state.cluster;
        let used = bounds.count(state.used, &action);
        let next = is_step.then(|| self.state(cluster, used, (seen.broken, seen.witnessed)))?;
        Some(self.evaluate_queries(next, (&state.cluster, &[action]), 1))
    }

    fn properties(&self) -> Vec<Condition<Self>> {
        let all = Condition::always("every property holds", |model: &Self, state| {
            let mut queries = model.queries.iter().zip(QUERY_CONDITIONS);
            state.broken.is_empty()
                && queries
                    .all(|((_, it), [holds, _])| it.kind != Kind::Invariant || holds(model, state))
        });
        let rows = || Property::ALL.into_iter().zip(CONDITIONS);
        let always = rows()
            .filter(|(property, _)| self.checks(*property) && self.named.contains(*property))
            .map(|(property, [holds, _])| Condition::always(property.name(), holds));
        let sometimes = rows()
            .filter(|(property, _)| self.witnesses.contains(property.witness()))
            .map(|(property, [_, occurs])| Condition::sometimes(property.witness().name(), occurs));
        let queries =
            self.queries.iter().zip(QUERY_CONDITIONS).map(|((name, query), [holds, occurs])| {
                match query.kind {
                    Kind::Reachable => Condition::sometimes(name, occurs),
                    _ => Condition::always(name, holds),
                }
            });
        std::iter::once(all).chain(queries).chain(always).chain(sometimes).collect()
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

/// Generates two predicates for each query: that its goal is false, and that it is true.
macro_rules! query_conditions {
    ($($bit:literal)+) => {
        [$([|_, state| state.goals & (1 << $bit) == 0, |_, state| state.goals & (1 << $bit) != 0]),+]
    };
}

const QUERY_CONDITIONS: [[Predicate; 2]; MAX_GOALS] = query_conditions!(
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 36
);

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
