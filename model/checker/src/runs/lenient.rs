//! A run that skips the actions that are not possible, and ends at its first violation.
//!
//! A [replay](super::replay) needs the exact messages of its trace, which fixed code may not send. A lenient run goes
//! on without them. So a counterexample stays a test after its bug is fixed, and any part of a run is a run, which
//! shrinking needs.

use std::convert::Infallible;
use std::mem::discriminant;

use raft_core::LeaderStability;
use raft_support::shrink::delta_debug;
use raft_trace::{Action, ApplyMode, ClusterTrace, DiskMode, Envelope, Settings};
use raft_view::properties::{Property, WitnessSet};
use raft_view::protocol::Protocol;

use super::choice::Choice;
use crate::cluster::Cluster;
use crate::node_properties::can_recover::KnownRecoveries;
use crate::node_properties::recovers_on_any_graph;
use crate::property_checks::{check_graphs, check_recovery, check_stability};

/// What the servers run, and what must hold in every state beside the built-in properties.
#[derive(Clone, Copy)]
pub struct Test<'a> {
    pub protocol: &'a dyn Protocol,
    /// Its error says what is wrong with a state.
    pub condition: &'a dyn Fn(&Cluster) -> Result<(), String>,
}

/// What is wrong at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// The first of the built-in properties that are violated.
    Property(Property),
    /// The error of the [`Test::condition`].
    Condition(String),
}

/// A run from the first start of a cluster.
#[derive(Clone)]
pub struct LenientRun<'a> {
    test: Test<'a>,
    pub settings: Settings,
    pub cluster: Cluster,
    /// The actions that were done.
    pub actions: Vec<Action>,
    pub violation: Option<Violation>,
    pub witnessed: WitnessSet,
}

impl<'a> Test<'a> {
    /// Tests the built-in properties alone.
    pub fn of(protocol: &'a dyn Protocol) -> Test<'a> {
        Test { protocol, condition: &|_| Ok(()) }
    }

    /// Makes the run that a schedule means.
    pub fn run_choices(self, settings: &Settings, choices: &[Choice]) -> LenientRun<'a> {
        let mut run = self.begin(settings);
        for choice in choices {
            if let Some(action) = choice.action(settings, &run.cluster, run.actions.len()) {
                run.act(&action);
            }
        }
        run.end()
    }

    /// Makes the run of those actions that are possible when their turn comes. A message that is not in flight is
    /// replaced by one of the same kind between the same servers.
    pub fn run_actions(self, settings: &Settings, actions: &[Action]) -> LenientRun<'a> {
        let mut run = self.begin(settings);
        for action in actions {
            run.act(&nearest(action, run.cluster.network.keys()));
        }
        run.end()
    }

    fn begin(self, settings: &Settings) -> LenientRun<'a> {
        let cluster = Cluster::boot(settings, self.protocol);
        LenientRun {
            test: self,
            settings: settings.clone(),
            violation: (self.condition)(&cluster).err().map(Violation::Condition),
            cluster,
            actions: Vec::new(),
            witnessed: WitnessSet::default(),
        }
    }
}

impl LenientRun<'_> {
    pub fn trace(&self, about: String) -> ClusterTrace {
        ClusterTrace { settings: self.settings.clone(), about, actions: self.actions.clone() }
    }

    /// Returns a run with the same kind of violation, from which no action can be left out. It does without slow
    /// disks, slow state machines, pre-vote and check quorum where it can.
    pub fn shrunk(mut self) -> Self {
        let simplifications: [fn(&mut Settings); 3] = [
            |it| it.disk = DiskMode::Atomic,
            |it| it.apply = ApplyMode::AtOnce,
            |it| it.stability = LeaderStability::off(),
        ];
        self.leave_out_actions();
        for simplify in simplifications {
            let mut settings = self.settings.clone();
            simplify(&mut settings);
            if self.become_if_alike(&settings, &self.actions.clone()) {
                self.leave_out_actions();
            }
        }
        self
    }

    fn leave_out_actions(&mut self) {
        let settings = self.settings.clone();
        let Ok(()) = delta_debug(self.actions.len(), |range| {
            let rest = [&self.actions[..range.start], &self.actions[range.end..]].concat();
            Ok::<_, Infallible>(
                self.become_if_alike(&settings, &rest).then_some(self.actions.len()),
            )
        });
    }

    /// Becomes another run, if that has the same kind of violation.
    fn become_if_alike(&mut self, settings: &Settings, actions: &[Action]) -> bool {
        let other = self.test.run_actions(settings, actions);
        let is_alike = match (&self.violation, &other.violation) {
            (Some(Violation::Condition(_)), Some(Violation::Condition(_))) => true,
            (own, others) => own == others,
        };
        if is_alike {
            *self = other;
        }
        is_alike
    }

    /// Does one action, unless it is not possible or the run has ended.
    fn act(&mut self, action: &Action) {
        if self.violation.is_none()
            && let Ok(seen) = self.cluster.act(&self.settings, self.test.protocol, action)
        {
            self.actions.push(action.clone());
            self.witnessed.extend(seen.witnessed);
            let of_condition =
                || (self.test.condition)(&self.cluster).err().map(Violation::Condition);
            self.violation =
                seen.broken.iter().next().map(Violation::Property).or_else(of_condition);
        }
    }

    /// Checks whether every majority can recover from here, and whether a leader stays on every graph of links
    /// if the settings claim that.
    fn end(mut self) -> Self {
        if self.violation.is_some() {
            return self;
        }
        let (settings, protocol, cluster) = (&self.settings, self.test.protocol, &self.cluster);
        let claims_graphs = recovers_on_any_graph::is_claimed(settings);
        let results = [
            Some(check_stability(settings, protocol, cluster)),
            Some(check_recovery(settings, protocol, cluster, &KnownRecoveries::default())),
            claims_graphs.then(|| check_graphs(settings, protocol, cluster)),
        ];
        for (broken, witnessed) in results.into_iter().flatten() {
            self.violation = self.violation.or(broken.iter().next().map(Violation::Property));
            self.witnessed.extend(witnessed);
        }
        self
    }
}

/// Returns an action with a message that is in flight: its own, or else one of the same kind between the same servers.
pub(crate) fn nearest<'a>(
    action: &Action,
    in_flight: impl Iterator<Item = &'a Envelope>,
) -> Action {
    let kind = |it: &Envelope| (it.from, it.to, discriminant(&it.message));
    let mut nearest = action.clone();
    if let Action::Deliver(envelope) | Action::Drop(envelope) | Action::Duplicate(envelope) =
        &mut nearest
        && let Some(other) =
            in_flight.filter(|it| kind(it) == kind(envelope)).min_by_key(|it| *it != envelope)
    {
        *envelope = other.clone();
    }
    nearest
}
