//! One deterministic, fault-free schedule. The properties about leader stability, leadership transfer and cut links run it
//! forward from each state, on a copy of the servers. [`fair_runs`](crate::fair_runs) searches all schedules instead.
//!
//! Messages are delivered in FIFO order. A timer fires only when the caller executes its action.

use std::collections::{BTreeSet, VecDeque};

use raft_core::{Message, NodeId};
use raft_trace::{Action, Envelope, Settings};
use raft_view::protocol::Protocol;

use crate::cluster::server::{Event, Observer, Server};
use crate::node_properties::connectivity::Connectivity;

/// The maximum number of steps that a schedule records. Beyond it, the oldest steps are dropped.
const MAX_RECORDED_STEPS: usize = 4000;

/// The maximum number of deliveries in one [`FairSchedule::settle`]. It is more than a cluster needs to become
/// quiescent, so reaching it indicates a livelock.
const MAX_DELIVERIES: usize = 10_000;

/// A set of servers that run under the fair schedule. Messages to servers outside the set are lost.
pub(crate) struct FairSchedule<'a> {
    settings: &'a Settings,
    protocol: &'a dyn Protocol,
    pub(crate) servers: Vec<Server>,
    pub(crate) network: VecDeque<Envelope>,
    /// The links that deliver messages, or `None` if all links work.
    links: Option<Connectivity>,
    /// The servers that have reset their election timer since the last [`FairSchedule::start_timers`].
    pub(crate) restarted: BTreeSet<NodeId>,
    /// The servers that have reset their election timer because of a leader's message since the same call.
    pub(crate) heard_leader: BTreeSet<NodeId>,
    /// The steps since [`FairSchedule::record`] was called, or `None` if recording is off.
    recorded: Option<VecDeque<Recorded>>,
}

/// A recorded step of a schedule.
pub(crate) struct Recorded {
    pub(crate) action: Action,
    pub(crate) resets_timer: bool,
    /// The state of all servers after the step.
    pub(crate) servers: Vec<Server>,
}

/// An observer that records whether a server reset its election timer.
struct TimerRestarts(bool);

impl Observer for TimerRestarts {
    fn observe(&mut self, event: Event<'_>) {
        self.0 |= matches!(event, Event::RestartsElectionTimer);
    }
}

impl<'a> FairSchedule<'a> {
    /// Creates a schedule for these servers, with no messages in flight.
    pub(crate) fn new(
        settings: &'a Settings,
        protocol: &'a dyn Protocol,
        servers: Vec<Server>,
    ) -> FairSchedule<'a> {
        FairSchedule {
            settings,
            protocol,
            servers,
            network: VecDeque::new(),
            links: None,
            restarted: BTreeSet::new(),
            heard_leader: BTreeSet::new(),
            recorded: None,
        }
    }

    /// Restricts the network to these links. Messages on any other link are lost.
    pub(crate) fn over(self, links: Connectivity) -> FairSchedule<'a> {
        FairSchedule { links: Some(links), ..self }
    }

    /// Puts messages on the network, dropping any whose link is cut.
    pub(crate) fn send(&mut self, messages: impl IntoIterator<Item = Envelope>) {
        let carried = |message: &Envelope| {
            self.links.is_none_or(|links| links.reaches(message.from, message.to))
        };
        self.network.extend(messages.into_iter().filter(carried));
    }

    /// Starts a new timer period: forgets which servers have reset their election timers.
    pub(crate) fn start_timers(&mut self) {
        self.restarted.clear();
        self.heard_leader.clear();
    }

    /// Begins to record the steps.
    pub(crate) fn record(&mut self) {
        self.recorded = Some(VecDeque::new());
    }

    /// Returns the steps that were recorded since the last call.
    pub(crate) fn take_recorded(&mut self) -> Vec<Recorded> {
        self.recorded.as_mut().map_or_default(std::mem::take).into()
    }

    /// Returns a server.
    pub(crate) fn server(&self, id: NodeId) -> Option<&Server> {
        self.servers.iter().find(|server| server.id == id)
    }

    /// Executes an action if it is enabled, and returns whether it was.
    pub(crate) fn act(&mut self, action: &Action) -> bool {
        let id = action.server();
        let Some(server) = self.servers.iter_mut().find(|server| Some(server.id) == id) else {
            return false;
        };
        let (id, mut restarts) = (server.id, TimerRestarts(false));
        let before = self.recorded.is_some().then(|| server.clone());
        let reaction = server.run_observed(self.settings, self.protocol, action, &mut restarts);
        let is_shown = before.is_some_and(|before| is_worth_showing(action, &before, server));
        if restarts.0 {
            self.restarted.insert(id);
            if is_from_leader(action) {
                self.heard_leader.insert(id);
            }
        }
        let Ok(reaction) = reaction else { return false };
        self.send(reaction.sent);
        if let Some(recorded) = self.recorded.as_mut().filter(|_| is_shown) {
            recorded.drain(..recorded.len().saturating_sub(MAX_RECORDED_STEPS - 1));
            let (action, servers) = (action.clone(), self.servers.clone());
            recorded.push_back(Recorded { action, resets_timer: restarts.0, servers });
        }
        true
    }

    /// Executes the given action on every server on which it is enabled.
    pub(crate) fn all(&mut self, action: fn(NodeId) -> Action) {
        let ids: Vec<NodeId> = self.servers.iter().map(|server| server.id).collect();
        for id in ids {
            self.act(&action(id));
        }
    }

    /// Runs until the cluster is quiescent: completes all writes, state machine tasks and snapshots, and delivers all
    /// messages. Returns false on a livelock.
    pub(crate) fn settle(&mut self) -> bool {
        for place in 0..self.servers.len() {
            self.finish(place);
        }
        for _ in 0..MAX_DELIVERIES {
            let Some(envelope) = self.network.pop_front() else {
                return true;
            };
            let receiver = self.servers.iter().position(|server| server.id == envelope.to);
            self.act(&Action::Deliver(envelope));
            // Only the receiver can have new local work.
            if let Some(place) = receiver {
                self.finish(place);
            }
        }
        false
    }

    /// Completes the pending writes, state machine tasks and snapshot of the server at this position.
    fn finish(&mut self, place: usize) {
        let server = self.servers[place].id;
        loop {
            let process = self.servers[place].process.as_ref();
            let writes = process.map_or(0, |process| process.writes.len());
            let done = (writes > 0 && self.act(&Action::Sync { server, writes }))
                || self.act(&Action::Apply { server })
                || self.act(&Action::FinishSnapshot { server });
            if !done {
                return;
            }
        }
    }
}

/// Returns whether a step belongs in a counterexample. Schedules fire timers on all servers regardless of role, and
/// this filters out the timeouts that do not apply, such as a heartbeat on a follower.
fn is_worth_showing(action: &Action, before: &Server, after: &Server) -> bool {
    match action {
        Action::Heartbeat { .. } => before.is_leader(),
        Action::ElectionTimeout { .. } => !before.is_leader(),
        Action::EndTransfer { .. } | Action::LeaderSilent { .. } | Action::CheckQuorum { .. } => {
            before != after
        }
        _ => true,
    }
}

/// Returns whether an action delivers a message that only a leader sends to its followers.
fn is_from_leader(action: &Action) -> bool {
    let Action::Deliver(Envelope { message, .. }) = action else {
        return false;
    };
    matches!(message, Message::AppendEntries(_) | Message::InstallSnapshot(_))
}
