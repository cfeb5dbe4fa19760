//! The interface between a liveness property and the search of fair runs.

use raft_trace::{Action, Envelope, Settings};
use raft_view::history::{Fact, History};
use raft_view::protocol::Protocol;

use super::fairness::Servers;
use crate::cluster::rename::Renaming;
use crate::cluster::server::{Event, Observer, Reaction, Server};
use crate::cluster::viewed_server::ViewedServer;

/// The condition that a liveness property waits for. The goal of a query only inspects states. The goal of
/// `can-recover` also sends requests, like a client.
pub(crate) trait Goal {
    /// Returns whether the goal is reached. It is called in every state.
    fn is_reached(&self, _: &Seen<'_>) -> bool {
        false
    }

    /// Chooses the goal's action for this period. It is called once per period, after the heartbeats and all the
    /// messages that they trigger have been delivered.
    fn after_heartbeats(&self, _: &Seen<'_>) -> Turn {
        Turn::Wait(Servers::NONE)
    }

    /// Returns a bit mask of the milestones that a step reaches. Milestones are events that the goal defines and wants
    /// to remember. The search accumulates them over the run in [`Seen::milestones`].
    fn milestones(&self, _: &Action, _before: &Server, _after: &Server, _: &[Fact]) -> u8 {
        0
    }

    /// Returns whether [`history_after`](Goal::history_after) needs to be called.
    fn reads_history(&self) -> bool {
        false
    }

    /// Records facts in a history, and returns only the part of the history that the goal reads. Keeping the rest would
    /// split equivalent states, and enlarge the graph.
    fn history_after(&self, _: &History, _: &[Fact]) -> History {
        History::default()
    }

    /// Returns how precisely the goal can observe terms and indexes, given the values of its quantified variables.
    fn precision(&self, _bindings: &[usize]) -> Precision {
        Precision::default()
    }

    /// Applies a renaming to the variable bindings that denote servers.
    fn renamed(&self, bindings: &[usize], _: &Renaming) -> Vec<usize> {
        bindings.to_vec()
    }
}

/// A state of a fair run, as a goal sees it.
pub(crate) struct Seen<'a> {
    /// All servers, n1 first. A server that stays down is given an empty disk, so that states which differ only in that
    /// disk are equal.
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
    /// The goal sends no request. If one of these servers can time out in this period, that is a needless election,
    /// which violates the property.
    Wait(Servers),
}

/// How precisely a goal can observe terms and indexes. The normal form of a state preserves everything that is
/// observable at this precision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Precision {
    /// Terms and indexes up to this value are never renumbered, because the goal may depend on their exact values.
    pub(crate) fixed: u64,
    /// The goal cannot distinguish a gap of this size between two terms from any larger gap. `None` if the goal
    /// compares terms with other kinds of numbers, so that terms must not be renumbered.
    pub(crate) term_margin: Option<u64>,
    /// The goal cannot distinguish a gap of this size between two log indexes from any larger gap. `None` if the goal
    /// could notice a removed entry in some other way, so that no entry may be removed.
    pub(crate) index_margin: Option<u64>,
}

impl Default for Precision {
    /// Returns the precision of a goal that only compares terms with terms, and indexes with indexes.
    fn default() -> Precision {
        Precision { fixed: 0, term_margin: Some(1), index_margin: Some(1) }
    }
}

/// The problem that a search decides: a goal, and the settings and protocol that the servers run.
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
    /// The messages in flight that will still be delivered.
    pub(crate) in_flight: &'a [&'a Envelope],
    pub(crate) history: &'a History,
}

/// One case to check from a [`Start`]: a choice of the servers that stay up, and of values for the goal's variables.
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

/// Returns a server's state at the start of a fair run. `released_vote` is cleared, because only safety properties read
/// it. A server that stays down loses all of its state.
pub(super) fn at_start(server: &Server, is_live: bool) -> Server {
    if is_live {
        return Server { released_vote: None, ..server.clone() };
    }
    let lacks_commands = server.lacks_commands.clone();
    Server { lacks_commands, ..Server::down(server.id, raft_core::PersistentState::default()) }
}

/// Returns the enabled actions that advance a server's pending work: syncing writes, applying entries and finishing a
/// snapshot.
pub(super) fn local_work(server: &Server) -> Vec<Action> {
    let (Some(process), server) = (&server.process, server.id) else { return Vec::new() };
    let syncs = (1..=process.writes.len()).map(|writes| Action::Sync { server, writes });
    let apply = process.can_apply().then_some(Action::Apply { server });
    let snapshot = process.storing.is_some().then_some(Action::FinishSnapshot { server });
    syncs.chain(apply).chain(snapshot).collect()
}
