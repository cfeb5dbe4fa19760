//! A schedule that is [fair](FAIRNESS). The properties of bounded liveness run it from each state.

use std::collections::{BTreeSet, VecDeque};

use raft_core::{Message, NodeId, ReadId};
use raft_trace::{Action, Envelope, Settings};
use raft_view::history::Fact;
use raft_view::protocol::Protocol;

use crate::cluster::server::{Event, Observer, Server};
use crate::node_properties::connectivity::Connectivity;

/// The fairness assumption of every liveness property.
pub const FAIRNESS: &str = "Fairness: once the faults end, no server crashes, every write and apply finishes, every \
    message on a working link arrives before the next timeout, and every timer that is not reset runs out.";

/// The most steps that a schedule records. It keeps the latest.
const MOST_RECORDED: usize = 4000;

/// More deliveries than a cluster needs to come to rest. A cluster that reaches this limit is in a livelock.
const DELIVERIES: usize = 10_000;

/// Servers that can talk to each other. Messages to other servers are lost.
pub(crate) struct FairSchedule<'a> {
    settings: &'a Settings,
    protocol: &'a dyn Protocol,
    pub(crate) servers: Vec<Server>,
    pub(crate) network: VecDeque<Envelope>,
    /// The links that carry messages. None if all do.
    links: Option<Connectivity>,
    /// The servers that have restarted their election timer since the last [`FairSchedule::start_timers`].
    pub(crate) restarted: BTreeSet<NodeId>,
    /// Those of them that have accepted a message from a leader.
    pub(crate) heard_leader: BTreeSet<NodeId>,
    /// The latest read that was served.
    pub(crate) served: Option<ReadId>,
    /// The steps since [`FairSchedule::record`].
    recorded: Option<VecDeque<Recorded>>,
}

/// A step of a schedule.
pub(crate) struct Recorded {
    pub(crate) action: Action,
    pub(crate) resets_timer: bool,
    pub(crate) facts: Vec<Fact>,
    /// All servers after it.
    pub(crate) servers: Vec<Server>,
}

/// Notes whether a server restarts its election timer.
struct TimerRestarts(bool);

impl Observer for TimerRestarts {
    fn observe(&mut self, event: Event<'_>) {
        self.0 |= matches!(event, Event::RestartsElectionTimer);
    }
}

impl<'a> FairSchedule<'a> {
    /// Begins with these servers and no messages.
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
            served: None,
            recorded: None,
        }
    }

    /// Loses every message that none of these links carries.
    pub(crate) fn over(self, links: Connectivity) -> FairSchedule<'a> {
        FairSchedule { links: Some(links), ..self }
    }

    /// Puts messages on the network, except those that it loses.
    pub(crate) fn send(&mut self, messages: impl IntoIterator<Item = Envelope>) {
        let carried = |message: &Envelope| {
            self.links.is_none_or(|links| links.reaches(message.from, message.to))
        };
        self.network.extend(messages.into_iter().filter(carried));
    }

    /// Begins to note which servers restart their election timers.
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
        self.recorded.as_mut().map(std::mem::take).unwrap_or_default().into()
    }

    /// Returns a server.
    pub(crate) fn server(&self, id: NodeId) -> Option<&Server> {
        self.servers.iter().find(|server| server.id == id)
    }

    /// Does an action if it is possible.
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
        for fact in &reaction.facts {
            if let Fact::ReadServed(read, _) = fact {
                self.served = Some(*read);
            }
        }
        self.send(reaction.sent);
        if let Some(recorded) = self.recorded.as_mut().filter(|_| is_shown) {
            recorded.drain(..recorded.len().saturating_sub(MOST_RECORDED - 1));
            let (action, servers) = (action.clone(), self.servers.clone());
            let (resets_timer, facts) = (restarts.0, reaction.facts);
            recorded.push_back(Recorded { action, resets_timer, facts, servers });
        }
        true
    }

    /// Does an action of each server, if it is possible.
    pub(crate) fn all(&mut self, action: fn(NodeId) -> Action) {
        let ids: Vec<NodeId> = self.servers.iter().map(|server| server.id).collect();
        for id in ids {
            self.act(&action(id));
        }
    }

    /// Finishes writes, applications and snapshots, and delivers all messages, until nothing is
    /// left. Returns false if that does not end.
    pub(crate) fn settle(&mut self) -> bool {
        for place in 0..self.servers.len() {
            self.finish(place);
        }
        for _ in 0..DELIVERIES {
            let Some(envelope) = self.network.pop_front() else {
                return true;
            };
            let receiver = self.servers.iter().position(|server| server.id == envelope.to);
            self.act(&Action::Deliver(envelope));
            // Nobody else has anything to finish.
            if let Some(place) = receiver {
                self.finish(place);
            }
        }
        false
    }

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

/// Schedules give every timer to every server. Returns false for one that the server does not have.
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
