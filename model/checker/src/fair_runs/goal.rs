//! The interface between a liveness property and the search of fair runs.

use raft_trace::{Action, Envelope, Settings};
use raft_view::history::{Fact, History};
use raft_view::protocol::Protocol;

use super::fairness::Servers;
use crate::cluster::rename::Renaming;
use crate::cluster::server::{Event, Observer, Reaction, Server};
use crate::cluster::viewed_server::ViewedServer;

/// The condition that a liveness property waits for. A query reads states, and `can-recover` acts as a client.
pub(crate) trait Goal {
    /// Returns whether the goal is reached. It is called in every state.
    fn is_reached(&self, _: &Seen<'_>) -> bool {
        false
    }

    /// Decides what happens once in each period, when the heartbeats and all that they caused have arrived.
    fn after_heartbeats(&self, _: &Seen<'_>) -> Turn {
        Turn::Wait(Servers::NONE)
    }

    /// Returns the milestones that a step reaches, as bits. The goal sees their union over the run so far.
    fn milestones(&self, _: &Action, _before: &Server, _after: &Server, _: &[Fact]) -> u8 {
        0
    }

    /// Returns whether [`history_after`](Goal::history_after) needs to be called.
    fn reads_history(&self) -> bool {
        false
    }

    /// Records facts in a history, and returns the part of it that the goal reads. The rest would only distinguish
    /// states that behave alike.
    fn history_after(&self, _: &History, _: &[Fact]) -> History {
        History::default()
    }

    /// Returns how exactly the goal can observe terms and indexes, with these values of its variables.
    fn precision(&self, _bindings: &[usize]) -> Precision {
        Precision::default()
    }

    /// Renames the servers among the values of its variables.
    fn renamed(&self, bindings: &[usize], _: &Renaming) -> Vec<usize> {
        bindings.to_vec()
    }
}

/// A state of a fair run, as a goal sees it.
pub(crate) struct Seen<'a> {
    /// All servers, n1 first. A server that is not live has an empty disk, so that its real disk does not matter.
    pub(crate) servers: &'a [&'a ViewedServer],
    pub(crate) live: Servers,
    pub(crate) history: &'a History,
    pub(crate) bindings: &'a [usize],
    pub(crate) milestones: u8,
}

/// The result of [`Goal::after_heartbeats`].
pub(crate) enum Turn {
    Reached,
    /// A client sends this request.
    Request(Action),
    /// Nothing happens. It is a needless election if one of these servers can time out in this period.
    Wait(Servers),
}

/// How exactly a goal can observe terms and indexes. The normal form of a state preserves that much.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Precision {
    /// The highest term or index whose value matters.
    pub(crate) fixed: u64,
    /// The smallest distance between two terms that the goal cannot tell from a larger distance. `None` if it compares
    /// terms with other numbers.
    pub(crate) term_margin: Option<u64>,
    /// The same for indexes. `None` if the goal could notice a missing entry in another way.
    pub(crate) index_margin: Option<u64>,
}

impl Default for Precision {
    /// Returns the precision of a goal that only compares terms with terms, and indexes with indexes.
    fn default() -> Precision {
        Precision { fixed: 0, term_margin: Some(1), index_margin: Some(1) }
    }
}

/// A goal, and the code that the servers run.
#[derive(Clone, Copy)]
pub(crate) struct Question<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
    pub(crate) goal: &'a dyn Goal,
}

/// A state in which the faults end.
#[derive(Clone, Copy)]
pub(crate) struct Start<'a> {
    pub(crate) servers: &'a [&'a Server],
    /// The messages that still arrive.
    pub(crate) in_flight: &'a [&'a Envelope],
    pub(crate) history: &'a History,
}

/// One way to go on from a [`Start`]: the servers that stay up, and the values of the goal's variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Case {
    pub(crate) live: Servers,
    pub(crate) bindings: Vec<usize>,
}

/// A step of one server.
pub(super) struct LocalStep {
    pub(super) after: Server,
    pub(super) reaction: Reaction,
    pub(super) resets_timer: bool,
    /// Whether the step changes the server, sends a message or resets the timer.
    pub(super) has_effect: bool,
}

impl Question<'_> {
    /// Executes an action on a copy of a server. Returns `None` if the action is not enabled.
    pub(super) fn step(&self, before: &Server, action: &Action) -> Option<LocalStep> {
        struct Resets(bool);
        impl Observer for Resets {
            fn observe(&mut self, event: Event<'_>) {
                self.0 |= matches!(event, Event::RestartsElectionTimer);
            }
        }
        let (mut after, mut resets) = (before.clone(), Resets(false));
        let reaction =
            after.run_observed(self.settings, self.protocol, action, &mut resets).ok()?;
        after.released_vote = None;
        let has_effect = resets.0 || !reaction.sent.is_empty() || after != *before;
        Some(LocalStep { after, reaction, resets_timer: resets.0, has_effect })
    }
}

/// Returns a server as a fair run starts with it: without the vote that only safety properties read, and without any
/// state if it stays down.
pub(super) fn at_start(server: &Server, is_live: bool) -> Server {
    if is_live {
        return Server { released_vote: None, ..server.clone() };
    }
    let (disk, state_machine) = Default::default();
    Server { id: server.id, disk, state_machine, process: None, released_vote: None }
}

/// Returns the actions with which a server can continue its pending writes, applies and snapshot.
pub(super) fn local_work(server: &Server) -> Vec<Action> {
    let (Some(process), server) = (&server.process, server.id) else { return Vec::new() };
    let syncs = (1..=process.writes.len()).map(|writes| Action::Sync { server, writes });
    let apply = process.can_apply().then_some(Action::Apply { server });
    let snapshot = process.storing.is_some().then_some(Action::FinishSnapshot { server });
    syncs.chain(apply).chain(snapshot).collect()
}
