//! The steps of single servers, cached. Servers and actions are numbered, so that a cluster state is a few integers.

use std::hash::Hash;
use std::rc::Rc;

use raft_checker::cluster::server::{Event, Observer, Server};
use raft_core::NodeId;
use raft_trace::{Action, Settings};
use raft_view::protocol::SharedProtocol;
use rustc_hash::FxHashMap;

/// Distinct values, numbered in the order in which they were first seen.
pub(super) struct Numbered<T> {
    pub(super) values: Vec<T>,
    numbers: FxHashMap<T, usize>,
}

impl<T: Clone + Eq + Hash> Numbered<T> {
    pub(super) fn new() -> Numbered<T> {
        Numbered { values: Vec::new(), numbers: FxHashMap::default() }
    }

    pub(super) fn number(&mut self, value: T) -> usize {
        *self.numbers.entry(value).or_insert_with_key(|value| {
            self.values.push(value.clone());
            self.values.len() - 1
        })
    }
}

/// Returns the id of the server at a zero-based position.
pub(super) fn id(place: usize) -> NodeId {
    NodeId(place as u64 + 1)
}

/// Returns the zero-based position of a server.
pub(super) fn place(id: NodeId) -> usize {
    usize::try_from(id.0 - 1).unwrap()
}

pub(super) struct Step {
    pub(super) server: usize,
    /// The deliveries of the messages that the server sent.
    pub(super) sent: Vec<usize>,
    pub(super) resets_timer: bool,
}

struct TimerWatch {
    was_reset: bool,
}

impl Observer for TimerWatch {
    fn observe(&mut self, event: Event<'_>) {
        self.was_reset |= matches!(event, Event::RestartsElectionTimer);
    }
}

pub(super) struct Steps {
    pub(super) servers: Numbered<Server>,
    pub(super) actions: Numbered<Action>,
    settings: Settings,
    protocol: SharedProtocol,
    known: FxHashMap<(usize, usize), Option<Rc<Step>>>,
}

impl Steps {
    pub(super) fn new(settings: Settings, protocol: SharedProtocol) -> Steps {
        let (servers, actions) = (Numbered::new(), Numbered::new());
        Steps { servers, actions, settings, protocol, known: FxHashMap::default() }
    }

    pub(super) fn boot(&mut self) -> Vec<usize> {
        let boot = |id| Server::boot(&self.settings, &*self.protocol, NodeId(id));
        (1..=self.settings.servers).map(boot).map(|it| self.servers.number(it)).collect()
    }

    /// Returns the position of the server that takes an action. For a delivery, that is the receiver.
    pub(super) fn actor(&self, action: usize) -> usize {
        place(self.actions.values[action].server().unwrap())
    }

    /// Returns `None` if the action is impossible or has no effect.
    pub(super) fn take(&mut self, server: usize, action: usize) -> Option<Rc<Step>> {
        if let Some(known) = self.known.get(&(server, action)) {
            return known.clone();
        }
        let step = self.run(server, action).map(Rc::new);
        self.known.insert((server, action), step.clone());
        step
    }

    fn run(&mut self, before: usize, action: usize) -> Option<Step> {
        let (mut after, action) =
            (self.servers.values[before].clone(), &self.actions.values[action]);
        let mut watch = TimerWatch { was_reset: false };
        let reaction =
            after.run_observed(&self.settings, &*self.protocol, action, &mut watch).ok()?;
        // Only safety properties read this history variable.
        after.released_vote = None;
        let server = self.servers.number(after);
        let deliveries = reaction.sent.into_iter().map(Action::Deliver);
        let sent: Vec<_> = deliveries.map(|it| self.actions.number(it)).collect();
        let has_effect = server != before || !sent.is_empty() || watch.was_reset;
        has_effect.then_some(Step { server, sent, resets_timer: watch.was_reset })
    }
}
