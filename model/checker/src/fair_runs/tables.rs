//! Interns the server states, messages and histories of the graph, and memoizes each operation on them. The graph has
//! far more cluster states than distinct server states, so raft-core runs for only a small fraction of the edges.

use raft_core::NodeId;
use raft_trace::Action;
use raft_view::history::{Fact, History};
use rustc_hash::FxHashMap;

use super::fairness::Servers;
use super::goal::{Question, local_work};
use super::normal_form::Changes;
use crate::cluster::fingerprint::fingerprint;
use crate::cluster::interner::Interner;
use crate::cluster::place;
use crate::cluster::rename::Renaming;
use crate::cluster::server::Server;
use crate::cluster::viewed_server::ViewedServer;

/// The goal's own part of a state: the history that it reads, and the values of its variables.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Memory {
    pub(super) history: History,
    pub(super) bindings: Vec<usize>,
}

/// The cached result of an action on a server. A disabled action changes nothing.
pub(super) struct Step {
    pub(super) after: u32,
    /// The ids of the `Deliver` actions for the messages that the step sends, in the order of sending.
    pub(super) sent: Box<[u32]>,
    facts: Box<[Fact]>,
    pub(super) milestones: u8,
    pub(super) resets_timer: bool,
    pub(super) has_effect: bool,
}

/// Precomputed data that the scheduler needs about a server state.
pub(super) struct Summary {
    /// The ids of the actions that advance the server's pending writes, applies and snapshot.
    pub(super) work: Box<[u32]>,
    /// A hash of parts of the server's state that no renaming changes. Symmetry reduction sorts the servers by it.
    pub(super) signature: u64,
    pub(super) log_length: u64,
}

/// The inputs that depend on time.
#[derive(Clone, Copy)]
pub(super) enum Timer {
    Restart,
    EndTransfer,
    Heartbeat,
    CheckQuorum,
    LeaderSilent,
    Election,
}

impl Timer {
    const ALL: [Timer; 6] = [
        Timer::Restart,
        Timer::EndTransfer,
        Timer::Heartbeat,
        Timer::CheckQuorum,
        Timer::LeaderSilent,
        Timer::Election,
    ];

    pub(super) fn action(self, server: NodeId) -> Action {
        match self {
            Timer::Restart => Action::Restart { server },
            Timer::EndTransfer => Action::EndTransfer { server },
            Timer::Heartbeat => Action::Heartbeat { server },
            Timer::CheckQuorum => Action::CheckQuorum { server },
            Timer::LeaderSilent => Action::LeaderSilent { server },
            Timer::Election => Action::ElectionTimeout { server },
        }
    }
}

#[derive(Default)]
pub(super) struct Tables {
    pub(super) servers: Interner<ViewedServer>,
    summaries: Vec<Summary>,
    pub(super) actions: Interner<Action>,
    /// For each action id, the index of the server that takes the action.
    actors: Vec<usize>,
    timers: Vec<[u32; Timer::ALL.len()]>,
    pub(super) memories: Interner<Memory>,
    pub(super) changes: Interner<Changes>,
    pub(super) steps: Vec<Step>,
    step_ids: FxHashMap<(u32, u32), usize>,
    recorded: FxHashMap<(u32, usize), u32>,
    changed: FxHashMap<(u32, u32), u32>,
    renamed: FxHashMap<(u32, usize), u32>,
}

impl Tables {
    pub(super) fn new() -> Tables {
        let mut tables = Tables::default();
        for id in Servers::first(Servers::MAX).ids() {
            let timers = Timer::ALL.map(|timer| tables.action(&timer.action(id)));
            tables.timers.push(timers);
        }
        tables
    }

    pub(super) fn server(&mut self, server: &Server) -> u32 {
        let id = self.servers.intern(server, || ViewedServer::from(server.clone()));
        if id as usize == self.summaries.len() {
            let work = local_work(server).iter().map(|it| self.action(it)).collect();
            let role = server.node().map(|it| (std::mem::discriminant(&it.role), it.commit_index));
            let signature = fingerprint((server.current_term(), server.log().last(), role));
            self.summaries.push(Summary {
                work,
                signature,
                log_length: server.log().last_index().0,
            });
        }
        id
    }

    pub(super) fn summary(&self, server: u32) -> &Summary {
        &self.summaries[server as usize]
    }

    pub(super) fn action(&mut self, action: &Action) -> u32 {
        let id = self.actions.id(action);
        if id as usize == self.actors.len() {
            self.actors.push(action.server().map_or(usize::MAX, place));
        }
        id
    }

    pub(super) fn actor(&self, action: u32) -> usize {
        self.actors[action as usize]
    }

    pub(super) fn timer(&self, timer: Timer, place: usize) -> u32 {
        self.timers[place][timer as usize]
    }

    /// Returns the index in `steps` of the result of an action on a server state. Executes the action unless the result
    /// is cached.
    pub(super) fn step(&mut self, question: Question<'_>, server: u32, action: u32) -> usize {
        if let Some(known) = self.step_ids.get(&(server, action)) {
            return *known;
        }
        let (sent, facts) = Default::default();
        let mut step = Step {
            after: server,
            sent,
            facts,
            milestones: 0,
            resets_timer: false,
            has_effect: false,
        };
        let (before, input) = (&self.servers[server].server, &self.actions[action]);
        if let Some(local) = question.step(before, input) {
            step = Step {
                milestones: question.goal.milestones(
                    input,
                    before,
                    &local.after,
                    &local.reaction.facts,
                ),
                after: self.server(&local.after),
                sent: local
                    .reaction
                    .sent
                    .into_iter()
                    .map(|it| self.action(&Action::Deliver(it)))
                    .collect(),
                facts: if question.goal.reads_history() {
                    local.reaction.facts.into()
                } else {
                    step.facts
                },
                resets_timer: local.resets_timer,
                has_effect: local.has_effect,
            };
        }
        self.step_ids.insert((server, action), self.steps.len());
        self.steps.push(step);
        self.steps.len() - 1
    }

    /// Returns each step so far as the ids of its server state and of its action, and its result.
    pub(super) fn all_steps(&self) -> impl Iterator<Item = (u32, u32, &Step)> {
        self.step_ids.iter().map(|(&(server, action), step)| (server, action, &self.steps[*step]))
    }

    /// Returns the goal's memory after a step.
    pub(super) fn memory_after(&mut self, question: Question<'_>, memory: u32, step: usize) -> u32 {
        let facts = &self.steps[step].facts;
        if facts.is_empty() {
            return memory;
        }
        *self.recorded.entry((memory, step)).or_insert_with(|| {
            let Memory { history, bindings } = &self.memories[memory];
            let after = Memory {
                history: question.goal.history_after(history, facts),
                bindings: bindings.clone(),
            };
            self.memories.id(&after)
        })
    }

    /// Applies the interned [`Changes`] with id `changes` to a server state, and returns the id of the result.
    pub(super) fn changed(&mut self, server: u32, changes: u32) -> u32 {
        if let Some(known) = self.changed.get(&(server, changes)) {
            return *known;
        }
        let after = self.server(&self.changes[changes].server(&self.servers[server].server));
        self.changed.insert((server, changes), after);
        after
    }

    /// Applies a renaming to a server state, and returns the id of the result. `number` is the renaming's index in the
    /// list of all renamings, and serves as the cache key.
    pub(super) fn renamed(&mut self, server: u32, (number, renaming): (usize, &Renaming)) -> u32 {
        if let Some(known) = self.renamed.get(&(server, number)) {
            return *known;
        }
        let renamed = self.server(&renaming.server(&self.servers[server].server));
        self.renamed.insert((server, number), renamed);
        renamed
    }
}
