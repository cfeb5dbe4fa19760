//! Replays a trace step by step on the plain cluster, which has no bounds or reductions. Every step is checked against
//! the properties, and its details are recorded for tables and explanations.

use std::collections::{BTreeMap, VecDeque};

use raft_core::{Handler, Message, NodeId, Paper, Rule};
use raft_trace::{Action, Envelope, Settings};
use raft_view::notation::{describe_action, describe_message};
use raft_view::properties::{Property, PropertySet, WitnessSet};
use raft_view::protocol::Protocol;
use raft_view::run::{self, Departure, Fate, Run};
use raft_view::{View, Viewed as _, checks};

use crate::cluster::asked_rules::{Answer, Listening};
use crate::cluster::unfolded_server::UnfoldedServer;
use crate::cluster::{Cluster, Impossible};
use crate::node_properties::property_checks::check_stability;
use crate::node_properties::{can_recover, recovers_on_any_graph};

/// A replayed run.
#[derive(Clone, Debug)]
pub struct Replay {
    /// The cluster before the first step.
    pub start: Cluster,
    /// The steps.
    pub steps: Vec<ReplayedStep>,
    /// The majority that cannot recover from the end of the run, if there is one.
    pub stuck: Option<can_recover::Stuck>,
    /// A schedule from the end of the run under which no leader is stable. It is searched for only if
    /// [`recovers_on_any_graph`] is claimed for the settings.
    pub unsettled: Option<recovers_on_any_graph::Unsettled>,
    /// The properties of leader stability and leadership transfer that are broken in the last state.
    pub broken_at_end: PropertySet,
}

/// One replayed step.
#[derive(Clone, Debug)]
pub struct ReplayedStep {
    /// The action.
    pub action: Action,
    /// The cluster after it.
    pub after: Cluster,
    /// The messages that it put on the network.
    pub sent: Vec<Envelope>,
    /// The properties that it broke.
    pub broken: PropertySet,
    /// The witnesses that it reached.
    pub witnessed: WitnessSet,
    /// The rules that the server consulted, in order. Each is listed once, with its first answer.
    pub asked: Vec<(Rule, Answer)>,
}

/// A trace that cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("step {step} is not possible: {reason}")]
pub struct ReplayError {
    /// The step, counted from 1.
    pub step: usize,
    /// The reason.
    pub reason: Impossible,
}

impl Replay {
    /// Replays a run from the first boot of the cluster.
    ///
    /// # Errors
    ///
    /// [`ReplayError`] names the first step that is not possible.
    pub fn run(settings: &Settings, actions: &[Action]) -> Result<Replay, ReplayError> {
        Replay::run_from(Cluster::boot(settings, &Paper), settings, actions)
    }

    /// Replays a run that begins in the state `start`.
    ///
    /// # Errors
    ///
    /// As for [`run`](Replay::run).
    pub fn run_from(
        start: Cluster,
        settings: &Settings,
        actions: &[Action],
    ) -> Result<Replay, ReplayError> {
        Replay::run_with(start, settings, actions, None)
    }

    /// Replays a run from `start`. The servers run `mutant` if there is one, and otherwise the paper's rules.
    pub(crate) fn run_with(
        start: Cluster,
        settings: &Settings,
        actions: &[Action],
        mutant: Option<&dyn Protocol>,
    ) -> Result<Replay, ReplayError> {
        let protocol: &dyn Protocol = mutant.unwrap_or(&Paper);
        let replay = Replay::of_steps(start, settings, actions, mutant)?;
        let cluster = replay.before(actions.len());
        let checks = |property| !settings.except.contains(property);
        let stuck = checks(Property::CanRecover)
            .then(|| can_recover::check(settings, protocol, cluster).err())
            .flatten();
        let unsettled = (checks(Property::RecoversOnAnyGraph)
            && recovers_on_any_graph::is_claimed(settings))
        .then(|| recovers_on_any_graph::check(settings, protocol, cluster).err())
        .flatten();
        let (broken_at_end, _) = check_stability(settings, protocol, cluster);
        Ok(Replay { stuck, unsettled, broken_at_end, ..replay })
    }

    /// Like [`run_with`](Replay::run_with), but without the checks that run forward from the last state.
    pub(crate) fn of_steps(
        start: Cluster,
        settings: &Settings,
        actions: &[Action],
        mutant: Option<&dyn Protocol>,
    ) -> Result<Replay, ReplayError> {
        let mut cluster = start.clone();
        let mut steps = Vec::with_capacity(actions.len());
        for (place, action) in actions.iter().enumerate() {
            let rules = Listening::default();
            let observed = match mutant {
                None => cluster.act(settings, &rules, action),
                Some(mutant) => {
                    // Record the rules that a correct server consults. It may be unable to take this step, so ignore
                    // the result.
                    let _ = cluster.clone().act(settings, &rules, action);
                    cluster.act(settings, mutant, action)
                }
            };
            let observation = observed.map_err(|reason| ReplayError { step: place + 1, reason })?;
            steps.push(ReplayedStep {
                action: action.clone(),
                after: cluster.clone(),
                sent: observation.sent,
                broken: observation.broken,
                witnessed: observation.witnessed,
                asked: rules.asked(),
            });
        }
        Ok(Replay {
            start,
            steps,
            stuck: None,
            unsettled: None,
            broken_at_end: PropertySet::default(),
        })
    }

    /// Returns the cluster before a step, counted from 0. If `place` is the number of steps, returns the final cluster.
    pub(crate) fn before(&self, place: usize) -> &Cluster {
        place.checked_sub(1).map_or(&self.start, |last| &self.steps[last].after)
    }

    /// Returns the first step that breaks a property, counted from 0, and the properties that it
    /// breaks. A rejection or a halt counts only if nothing else is broken.
    pub fn violation(&self) -> Option<(usize, PropertySet)> {
        let first = |wanted: fn(PropertySet) -> PropertySet| {
            let broken = |step: &ReplayedStep| !wanted(step.broken).is_empty();
            let place = self.steps.iter().position(broken)?;
            Some((place, self.steps[place].broken))
        };
        let at_end = || {
            let (last, broken) = (self.steps.len().checked_sub(1)?, self.broken_in_last_state());
            (!broken.is_empty()).then_some((last, broken))
        };
        first(PropertySet::that_end_search).or_else(at_end).or_else(|| first(|broken| broken))
    }

    /// Returns the liveness and stability properties that the last state violates. A run without steps has no
    /// [`violation`](Replay::violation), but may still violate these.
    #[doc(hidden)]
    pub fn broken_in_last_state(&self) -> PropertySet {
        let mut broken = self.broken_at_end;
        broken.insert_if(Property::CanRecover, self.stuck.is_some());
        broken.insert_if(Property::RecoversOnAnyGraph, self.unsettled.is_some());
        broken
    }

    /// Returns the earlier step, counted from 0, that the violation contradicts: the first of two
    /// elections, or the commitment of the missing entry.
    pub fn contradicted(&self) -> Option<usize> {
        let (place, broken) = self.violation()?;
        let ReplayedStep { action, after, .. } = &self.steps[place];
        let servers: Vec<UnfoldedServer> = after.servers.iter().map(UnfoldedServer::of).collect();
        let views: Vec<View<'_>> = servers.iter().map(UnfoldedServer::view).collect();
        let actor = views.iter().find(|view| Some(view.id) == action.server())?;
        let histories: Vec<_> =
            self.steps[..=place].iter().map(|step| &step.after.history).collect();
        checks::contradicted(broken, actor, &views, &histories)
    }
}

impl ReplayedStep {
    /// Returns the handler of raft-core that processes this step, if any.
    pub fn handler(&self) -> Option<Handler> {
        match &self.action {
            Action::ElectionTimeout { .. } => Some(Handler::Election),
            Action::CheckQuorum { .. } => Some(Handler::CheckQuorum),
            Action::TransferLeadership { .. } => Some(Handler::Transfer),
            Action::ChangeMembers { .. } => Some(Handler::Membership),
            Action::Heartbeat { .. } | Action::Propose { .. } => Some(Handler::Replication),
            Action::Read { .. } => Some(Handler::Read),
            Action::Sync { .. } => Some(Handler::Durable),
            Action::Apply { .. } | Action::StartSnapshot { .. } | Action::FinishSnapshot { .. } => {
                Some(Handler::StateMachine)
            }
            Action::Restart { .. } => Some(Handler::Restart),
            Action::Deliver(envelope) => Some(match envelope.message {
                Message::RequestVote(_) => Handler::RequestVote,
                Message::RequestVoteReply(_) => Handler::RequestVoteReply,
                Message::AppendEntries(_) => Handler::AppendEntries,
                Message::InstallSnapshot(_) => Handler::InstallSnapshot,
                Message::AppendEntriesReply(_) | Message::InstallSnapshotReply(_) => {
                    Handler::AppendEntriesReply
                }
                Message::PreVote(_) => Handler::PreVote,
                Message::PreVoteReply(_) => Handler::PreVoteReply,
                Message::TimeoutNow(_) => Handler::TimeoutNow,
                Message::Variant { .. } => return None,
            }),
            Action::LeaderSilent { .. }
            | Action::Variant { .. }
            | Action::EndTransfer { .. }
            | Action::Crash { .. }
            | Action::Drop(_)
            | Action::Duplicate(_) => None,
        }
    }

    /// Returns the rules that belong to the step's handler, but that the server did not consult.
    pub fn not_asked(&self) -> Vec<Rule> {
        let Some(handler) = self.handler() else { return Vec::new() };
        let asked = |rule: &Rule| self.asked.iter().any(|(known, _)| known == rule);
        let listed = Rule::ALL.iter().copied();
        listed.filter(|rule| rule.text().handlers.contains(&handler) && !asked(rule)).collect()
    }
}

impl From<&Replay> for Run {
    /// Matches every delivery and loss with the oldest send of an equal message.
    fn from(replay: &Replay) -> Run {
        let mut in_flight: BTreeMap<&Envelope, VecDeque<Departure>> = BTreeMap::new();
        let views =
            |cluster: &Cluster| cluster.servers.iter().map(|it| it.view().into_owned()).collect();
        let mut run = Run::new(views(&replay.start));
        for (place, step) in replay.steps.iter().enumerate() {
            let carried = match &step.action {
                Action::Deliver(envelope) => Some((envelope, Fate::Delivered)),
                Action::Drop(envelope) => Some((envelope, Fate::Lost)),
                Action::Duplicate(envelope) => Some((envelope, Fate::Copied)),
                _ => None,
            };
            let message = carried.map(|(envelope, fate)| {
                let departures = in_flight.entry(envelope).or_default();
                let departure = if fate == Fate::Copied {
                    departures.push_back(Departure { step: place, is_copy: true });
                    None
                } else {
                    departures.pop_front()
                };
                let text = describe_message(&envelope.message);
                run::Message { from: envelope.from, text, fate, departure }
            });
            for envelope in &step.sent {
                let sending = Departure { step: place, is_copy: false };
                in_flight.entry(envelope).or_default().push_back(sending);
            }
            let receiver = carried.map(|(envelope, _)| envelope.to);
            let server = receiver.or(step.action.server()).unwrap_or(NodeId(1));
            run.push(server, describe_action(&step.action), message, views(&step.after));
        }
        (run.violation, run.contradicted) = (replay.violation(), replay.contradicted());
        run
    }
}
