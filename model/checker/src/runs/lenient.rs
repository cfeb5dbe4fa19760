//! Lenient runs, which skip the actions that are not enabled and end at the first violation.
//!
//! A [replay](super::replay) needs the exact messages of its trace, which the code may no longer send after a fix. A
//! lenient run continues without them. So a counterexample remains a valid test after its bug is fixed, and every
//! subsequence of a run is also a run, which shrinking relies on.

use std::any::Any;
use std::cmp::Reverse;
use std::mem::discriminant;
use std::rc::Rc;

use raft_core::Message;
use raft_trace::{Action, ClusterTrace, Envelope, Settings};
use raft_view::properties::{Property, PropertySet, WitnessSet};
use raft_view::protocol::Protocol;

use super::choice::Kinds;
use super::generator::{Partition, Phase};
use super::replay::{Replay, ReplayError};
use super::scope::Scope;
use crate::cluster::Cluster;
use crate::cluster::budget::Used;
use crate::node_properties::property_checks::{check_graphs, check_stability, sample_recovery};
use crate::node_properties::recovers_on_any_graph;
use crate::query::Query;

/// A protocol to test, and the properties that its runs must have.
#[derive(Clone, Copy)]
pub struct Test<'a> {
    pub protocol: &'a dyn Protocol,
    pub condition: Condition<'a>,
    /// Queries of the kind [`Invariant`](crate::query::Kind::Invariant).
    pub invariants: &'a [Query],
    /// Whether a violation of a built-in property ends a run.
    pub checks_built_in: bool,
    /// Those of `can-recover` and `recovers-on-any-graph` that are not checked at the end of a run.
    pub skipped_recoveries: PropertySet,
}

/// The result of a [`Condition`].
pub type Judgement = Result<Marks, Objection>;

/// Hashes of what a [`Condition`] tells apart. Guided runs look for new values of them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Marks {
    pub labels: u64,
    pub history: u64,
}

/// What a [`Condition`] has against a state or a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Objection {
    /// The property is violated, for this reason.
    Fails(String),
    /// The step breaks an assumption, and is not taken. The history variable stays as it was.
    Forbids,
}

/// The history variable of a [`Condition`]. It is `None` at the start of each run.
pub type Variable = Option<Rc<dyn Any>>;

/// A user-defined property of states or of steps.
#[derive(Clone, Copy)]
pub enum Condition<'a> {
    OfStates(&'a dyn Fn(&Cluster) -> Judgement),
    /// A property of steps. Its arguments are its history variable, the settings, the cluster before an action, the
    /// action, and the cluster after it.
    OfSteps(&'a dyn Fn(&mut Variable, &Settings, &Cluster, &Action, &Cluster) -> Judgement),
}

impl Condition<'_> {
    /// Judges a step, or the state after it.
    pub(crate) fn judge(
        self,
        variable: &mut Variable,
        settings: &Settings,
        (before, action, after): (&Cluster, &Action, &Cluster),
    ) -> Judgement {
        match self {
            Condition::OfStates(holds) => holds(after),
            Condition::OfSteps(holds) => holds(variable, settings, before, action, after),
        }
    }
}

impl Objection {
    fn into_violation(self) -> Option<Violation> {
        match self {
            Objection::Fails(reason) => Some(Violation::Condition(reason)),
            Objection::Forbids => None,
        }
    }
}

/// The violation that ended a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// The first of the built-in properties that are violated.
    Property(Property),
    /// The error of the [`Test::condition`].
    Condition(String),
    /// One of the [`Test::invariants`], with the values that make it false.
    Invariant { text: String, values: Vec<String> },
}

/// A lenient run from the first boot of a cluster.
pub struct LenientRun<'a> {
    pub test: Test<'a>,
    pub settings: Settings,
    pub cluster: Cluster,
    /// The actions that were executed, without the skipped ones.
    pub actions: Vec<Action>,
    pub violation: Option<Violation>,
    pub witnessed: WitnessSet,
    variable: Variable,
}

impl<'a> Test<'a> {
    /// Creates a test of the built-in properties only.
    pub fn of(protocol: &'a dyn Protocol) -> Test<'a> {
        let condition = Condition::OfStates(&|_| Ok(Marks::default()));
        Test {
            protocol,
            condition,
            invariants: &[],
            checks_built_in: true,
            skipped_recoveries: PropertySet::default(),
        }
    }

    /// Generates a random run. `swarm` selects its kinds of action, and each seed determines one
    /// [phase](super::generator).
    pub fn run_phases(self, settings: &Settings, swarm: u64, seeds: &[u64]) -> LenientRun<'a> {
        self.begin(settings).add_phases(swarm, seeds, |run, action| run.act(&action))
    }

    /// Generates a random run like [`run_phases`](Test::run_phases), but within a scope.
    pub fn run_phases_within(self, scope: &Scope, swarm: u64, seeds: &[u64]) -> LenientRun<'a> {
        let (mut run, mut used, mut counted) = (self.begin(&scope.settings), Used::default(), 0);
        scope.script.iter().for_each(|action| run.act(action));
        run.add_phases(swarm, seeds, |run, action| {
            used =
                run.actions[counted..].iter().fold(used, |used, it| scope.bounds.count(used, it));
            counted = run.actions.len();
            let fitted = scope.fit((&run.cluster, used), self.protocol, action, counted);
            fitted.iter().flatten().for_each(|action| run.act(action));
        })
    }

    /// Executes the actions in order, and skips each that is not enabled. A message that is not in flight is replaced
    /// by a message of the same kind between the same servers.
    pub fn run_actions(self, settings: &Settings, actions: &[Action]) -> LenientRun<'a> {
        let mut run = self.begin(settings);
        for action in actions {
            run.act(&nearest(action, run.cluster.network.keys()));
        }
        run.end()
    }

    /// Returns the history variable after these actions.
    pub(crate) fn variable_after(self, settings: &Settings, actions: &[Action]) -> Variable {
        let mut run = self.begin(settings);
        for action in actions {
            run.act(action);
        }
        run.variable
    }

    fn begin(self, settings: &Settings) -> LenientRun<'a> {
        let cluster = Cluster::boot(settings, self.protocol);
        LenientRun {
            test: self,
            settings: settings.clone(),
            violation: match self.condition {
                Condition::OfStates(holds) => {
                    holds(&cluster).err().and_then(Objection::into_violation)
                }
                Condition::OfSteps(_) => None,
            },
            cluster,
            actions: Vec::new(),
            witnessed: WitnessSet::default(),
            variable: None,
        }
    }
}

impl LenientRun<'_> {
    pub fn trace(&self, about: String) -> ClusterTrace {
        ClusterTrace { settings: self.settings.clone(), about, actions: self.actions.clone() }
    }

    /// Replays the run under its protocol, with the details for a table.
    pub fn replay(&self) -> Result<Replay, ReplayError> {
        let (settings, protocol) = (&self.settings, self.test.protocol);
        Replay::run_with(Cluster::boot(settings, protocol), settings, &self.actions, Some(protocol))
    }

    /// Passes each action that the phases choose to `perform`, and then ends the run.
    fn add_phases(
        mut self,
        swarm: u64,
        seeds: &[u64],
        mut perform: impl FnMut(&mut Self, Action),
    ) -> Self {
        let (mut partition, kinds) = (Partition::default(), Kinds::swarm(swarm));
        for seed in seeds {
            let mut phase = Phase::new(*seed, &self.settings, self.actions.len(), partition, kinds);
            partition = phase.partition;
            while self.violation.is_none()
                && let LenientRun { test, settings, cluster, actions, .. } = &self
                && let rules = (settings, test.protocol)
                && let Cluster { servers, network, .. } = cluster
                && let Some(action) =
                    phase.next_action(rules, servers.iter(), network.keys(), actions.len())
            {
                perform(&mut self, action);
            }
        }
        self.end()
    }

    /// Executes one action, unless it is not enabled, the condition forbids it, or the run has ended.
    fn act(&mut self, action: &Action) {
        if self.violation.is_some() {
            return;
        }
        let Test { protocol, condition, checks_built_in, .. } = self.test;
        let before = matches!(condition, Condition::OfSteps(_)).then(|| self.cluster.clone());
        let Ok(seen) = self.cluster.act(&self.settings, protocol, action) else { return };
        let step = (before.as_ref().unwrap_or(&self.cluster), action, &self.cluster);
        let objection = condition.judge(&mut self.variable, &self.settings, step).err();
        if let (Some(Objection::Forbids), Some(before)) = (&objection, before) {
            self.cluster = before;
            return;
        }
        self.actions.push(action.clone());
        self.witnessed.extend(seen.witnessed);
        let broken = seen.broken.iter().next().filter(|_| checks_built_in).map(Violation::Property);
        self.violation = broken.or_else(|| objection?.into_violation());
    }

    /// Cuts the run at the first state that violates an invariant. [`cluster`](LenientRun::cluster) stays the last one.
    fn check_invariants(&mut self) {
        for query in self.test.invariants {
            if let Some(it) = query.first_evidence(&self.trace(String::new()), self.test.protocol) {
                self.actions.truncate(it.step);
                self.violation =
                    Some(Violation::Invariant { text: query.text.clone(), values: it.values });
            }
        }
    }

    /// Checks the invariants. Then checks the last state for leader stability, and that every majority can recover from
    /// it. If the settings claim so, also checks that a stable leader emerges on every connectivity graph.
    fn end(mut self) -> Self {
        self.check_invariants();
        if self.violation.is_some() || !self.test.checks_built_in {
            return self;
        }
        let (settings, protocol, cluster) = (&self.settings, self.test.protocol, &self.cluster);
        let checks =
            |it| !self.test.skipped_recoveries.contains(it) && !settings.except.contains(it);
        let claims_graphs =
            checks(Property::RecoversOnAnyGraph) && recovers_on_any_graph::is_claimed(settings);
        let results = [
            Some(check_stability(settings, protocol, cluster)),
            checks(Property::CanRecover).then(|| sample_recovery(settings, protocol, cluster)),
            claims_graphs.then(|| check_graphs(settings, protocol, cluster)),
        ];
        for (broken, witnessed) in results.into_iter().flatten() {
            self.violation = self.violation.or(broken.iter().next().map(Violation::Property));
            self.witnessed.extend(witnessed);
        }
        self
    }
}

/// Adapts an action to the messages in flight. If its message is not in flight, substitutes the message with the
/// highest term that has the same kind, sender and receiver. Any other action is returned unchanged.
pub(crate) fn nearest<'a>(
    action: &Action,
    in_flight: impl Iterator<Item = &'a Envelope>,
) -> Action {
    let kind = |it: &Envelope| {
        let added = if let Message::Variant { body, .. } = &it.message { Some(body) } else { None };
        (it.from, it.to, discriminant(&it.message), added.map(discriminant))
    };
    let mut nearest = action.clone();
    if let Action::Deliver(envelope) | Action::Drop(envelope) | Action::Duplicate(envelope) =
        &mut nearest
        && let Some(other) = in_flight
            .filter(|it| kind(it) == kind(envelope))
            .min_by_key(|it| (*it != envelope, Reverse(it.message.term())))
    {
        *envelope = other.clone();
    }
    nearest
}
