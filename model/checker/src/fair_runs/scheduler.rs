//! The [fair](super::FAIRNESS) runs as a graph: its states, and the successors of a state.
//!
//! *Work* (deliveries, writes, applies and snapshots) happens in any order, and has priority over timers. When the
//! cluster is idle, time passes in *periods*, each with the [phases](Phase) from `EndTransfer` to `Election`. Within a
//! phase the servers go in any order. A period may end without any election timeout, so one timer can run out any
//! number of times before another. Fairness only requires that no timer is postponed for ever, which [`Clock::owed`]
//! tracks.

use itertools::Itertools as _;
use raft_core::Term;
use raft_trace::Action;

use super::components::{Edge, EdgeKind, Outcome};
use super::fairness::{Deliveries, Servers};
use super::goal::{Case, Question, Seen, Start, Turn, at_start};
use super::normal_form::{Changes, Idle, Unbounded};
use super::tables::{Memory, Tables, Timer};
use crate::cluster::interner::Interner;
use crate::cluster::place;
use crate::cluster::rename::Renaming;

/// Limits on the messages in flight and on the log length. Only a buggy protocol reaches them, by producing messages or
/// entries endlessly without ever becoming idle.
const MAX_IN_FLIGHT: usize = 256;
const MAX_LOG_LENGTH: u64 = 1024;

/// With [`Deliveries::Rounds`], this bit is set in the ids of the messages that belong to the next round, so they sort
/// after the messages of the current round.
const NEXT_ROUND: u32 = 1 << 31;

/// The phase of a period. It determines which event comes next once the cluster is idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Phase {
    /// Crashed servers that belong to the live set restart. This is the only phase that has priority over pending work.
    Restart,
    /// The state is converted to its normal form, and the first period begins.
    Begin,
    EndTransfer,
    Heartbeat,
    /// The goal takes its [turn](Turn), in which it may send a client request.
    Client,
    CheckQuorum,
    /// Followers whose timer was not reset in this period lose contact with their leader.
    LeaderSilent,
    /// The state is converted to its normal form.
    Normalize,
    /// A server whose timer was not reset in this period times out, or the period ends.
    Election,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Clock {
    pub(super) phase: Phase,
    /// The servers whose timer for the current phase has already fired.
    fired: Servers,
    /// The servers whose election timer was reset or has run out in this period.
    reset: Servers,
    /// The servers whose election timer has been running, without firing or being reset, since the last accepting edge.
    /// The edge that ends a period is accepting if this set becomes empty.
    owed: Servers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct State {
    pub(super) servers: [u32; Servers::MAX],
    /// The messages in flight, as the id of a sorted list of `Deliver` actions. Id 0 is the empty list.
    network: u32,
    memory: u32,
    live: Servers,
    milestones: u8,
    pub(super) clock: Clock,
}

impl State {
    fn in_phase(mut self, phase: Phase) -> State {
        (self.clock.phase, self.clock.fired) = (phase, Servers::NONE);
        self
    }
}

pub(super) struct Scheduler {
    pub(super) tables: Tables,
    pub(super) states: Interner<State>,
    networks: Interner<Vec<u32>>,
    /// The sum of the lengths of the `networks`.
    pub(super) stored_messages: usize,
    /// A scratch buffer for the messages of a successor state, reused to avoid an allocation per edge.
    messages: Vec<u32>,
    size: usize,
    deliveries: Deliveries,
    renamings: Vec<Renaming>,
    /// Whether to explore only a sample of the runs: the graph branches on election timeouts, and all other events
    /// happen in one fixed order.
    pub(super) is_sample: bool,
}

impl Scheduler {
    /// Creates an empty graph for a cluster of `size` servers. With fewer than two renamings, symmetry reduction is
    /// off.
    pub(super) fn new(size: usize, deliveries: Deliveries, renamings: Vec<Renaming>) -> Scheduler {
        let (states, mut networks) = (Interner::default(), Interner::default());
        networks.id(&Vec::new());
        Scheduler {
            tables: Tables::new(),
            states,
            networks,
            stored_messages: 0,
            messages: Vec::new(),
            size,
            deliveries,
            renamings,
            is_sample: false,
        }
    }

    /// Returns the id of the initial state of each case.
    pub(super) fn starts(
        &mut self,
        question: Question<'_>,
        start: Start<'_>,
        cases: &[Case],
    ) -> Vec<u32> {
        let tables = &mut self.tables;
        let mut known = [[None; 2]; Servers::MAX];
        let in_flight =
            start.in_flight.iter().map(|it| tables.action(&Action::Deliver((*it).clone())));
        let in_flight = in_flight.sorted_unstable().collect_vec();
        let history = question.goal.history_after(start.history, &[]);
        let mut memory = Memory { history, bindings: Vec::new() };
        let first_state = |Case { live, bindings }: &Case| {
            let mut servers = [0; Servers::MAX];
            for (place, server) in start.servers.iter().enumerate() {
                let is_live = live.contains(place);
                let id = &mut known[place][usize::from(is_live)];
                servers[place] =
                    *id.get_or_insert_with(|| tables.server(&at_start(server, is_live)));
            }
            let arriving = in_flight.iter().copied().filter(|it| live.contains(tables.actor(*it)));
            let network = self.networks.id(&arriving.collect());
            memory.bindings.clone_from(bindings);
            let clock = Clock {
                phase: Phase::Restart,
                fired: Servers::NONE,
                reset: Servers::NONE,
                owed: *live,
            };
            let memory = tables.memories.id(&memory);
            self.states.id(&State { servers, network, memory, live: *live, milestones: 0, clock })
        };
        cases.iter().map(first_state).collect()
    }

    /// Appends the outgoing edges of a state to `edges`. If the state is terminal, returns its outcome instead.
    pub(super) fn expand(
        &mut self,
        question: Question<'_>,
        id: u32,
        edges: &mut Vec<Edge>,
    ) -> Option<Outcome> {
        let mut state = self.states[id];
        if self.seen(&state, |seen| question.goal.is_reached(seen)) {
            return Some(Outcome::REACHED);
        }
        let is_long = |place| self.tables.summary(state.servers[place]).log_length > MAX_LOG_LENGTH;
        if self.networks[state.network].len() > MAX_IN_FLIGHT || state.live.places().any(is_long) {
            return Some(Outcome::UNBOUNDED);
        }
        let before = edges.len();
        if state.clock.phase == Phase::Restart {
            self.fire(question, &state, Timer::Restart, edges);
            state = state.in_phase(Phase::Begin);
        }
        if edges.len() == before {
            self.work(question, &state, edges);
        }
        while edges.len() == before {
            let (timer, next) = match state.clock.phase {
                Phase::EndTransfer => (Timer::EndTransfer, Phase::Heartbeat),
                Phase::Heartbeat => (Timer::Heartbeat, Phase::Client),
                Phase::CheckQuorum => (Timer::CheckQuorum, Phase::LeaderSilent),
                Phase::LeaderSilent => (Timer::LeaderSilent, Phase::Normalize),
                Phase::Client => {
                    if let Some(outcome) = self.client(question, &state, edges) {
                        return Some(outcome);
                    }
                    state = state.in_phase(Phase::CheckQuorum);
                    continue;
                }
                Phase::Restart | Phase::Begin | Phase::Normalize => {
                    let Ok(normal) = self.normal_form(question, state) else {
                        return Some(Outcome::UNBOUNDED);
                    };
                    edges.push(self.edge(&normal, EdgeKind::Time, None));
                    continue;
                }
                Phase::Election => {
                    self.elections(question, state, edges);
                    return None;
                }
            };
            self.fire(question, &state, timer, edges);
            state = state.in_phase(next);
        }
        if self.is_sample {
            edges.truncate(before + 1);
        }
        None
    }

    fn edge(&mut self, to: &State, kind: EdgeKind, action: Option<u32>) -> Edge {
        Edge { to: self.states.id(to), kind, action }
    }

    fn seen<T>(&self, state: &State, look: impl FnOnce(&Seen<'_>) -> T) -> T {
        let servers = state.servers.map(|id| &self.tables.servers[id]);
        let Memory { history, bindings } = &self.tables.memories[state.memory];
        look(&Seen {
            servers: &servers[..self.size],
            live: state.live,
            history,
            bindings,
            milestones: state.milestones,
        })
    }

    /// Returns the state after an action. For a delivery, `delivered` is the index of the delivered message in the list
    /// of messages in flight.
    fn act(
        &mut self,
        question: Question<'_>,
        state: &State,
        action: u32,
        delivered: Option<usize>,
    ) -> State {
        let (mut next, place) = (*state, self.tables.actor(action));
        let id = self.tables.step(question, state.servers[place], action);
        next.memory = self.tables.memory_after(question, state.memory, id);
        let step = &self.tables.steps[id];
        next.servers[place] = step.after;
        next.milestones |= step.milestones;
        if step.resets_timer && state.clock.phase > Phase::Begin {
            next.clock.reset |= Servers::only(place);
        }
        if delivered.is_none() && step.sent.is_empty() {
            return next;
        }
        self.messages.clone_from(&self.networks[state.network]);
        if delivered.is_some_and(|position| self.messages.remove(position) & NEXT_ROUND != 0) {
            self.messages.iter_mut().for_each(|it| *it &= !NEXT_ROUND);
        }
        let round = if self.deliveries == Deliveries::Rounds { NEXT_ROUND } else { 0 };
        let sent = step.sent.iter().filter(|it| state.live.contains(self.tables.actor(**it)));
        self.messages.extend(sent.map(|it| it | round));
        self.messages.sort_unstable();
        let known = self.networks.len();
        next.network = if self.messages.is_empty() { 0 } else { self.networks.id(&self.messages) };
        self.stored_messages += (self.networks.len() - known) * self.messages.len();
        next
    }

    fn work(&mut self, question: Question<'_>, state: &State, edges: &mut Vec<Edge>) {
        let before = edges.len();
        self.deliver(question, state, 0, edges);
        if self.deliveries == Deliveries::Any || edges.len() == before {
            for place in state.live.places() {
                for position in 0..self.tables.summary(state.servers[place]).work.len() {
                    let action = self.tables.summary(state.servers[place]).work[position];
                    let next = self.act(question, state, action, None);
                    edges.push(self.edge(&next, EdgeKind::Work, Some(action)));
                }
            }
        }
        if edges.len() == before {
            self.deliver(question, state, NEXT_ROUND, edges);
        }
    }

    /// Appends a delivery edge for each distinct message of one round. `round` is 0 for the current round, or
    /// [`NEXT_ROUND`].
    fn deliver(
        &mut self,
        question: Question<'_>,
        state: &State,
        round: u32,
        edges: &mut Vec<Edge>,
    ) {
        for position in 0..self.networks[state.network].len() {
            let network = &self.networks[state.network];
            let message = network[position];
            if message & NEXT_ROUND == round && (position == 0 || network[position - 1] != message)
            {
                let next = self.act(question, state, message & !NEXT_ROUND, Some(position));
                edges.push(self.edge(&next, EdgeKind::Work, Some(message & !NEXT_ROUND)));
            }
        }
    }

    fn has_effect(
        &mut self,
        question: Question<'_>,
        state: &State,
        timer: Timer,
        place: usize,
    ) -> bool {
        let step =
            self.tables.step(question, state.servers[place], self.tables.timer(timer, place));
        self.tables.steps[step].has_effect
    }

    /// Appends an edge for each server whose timer of this kind has yet to fire in this phase.
    fn fire(&mut self, question: Question<'_>, state: &State, timer: Timer, edges: &mut Vec<Edge>) {
        for place in (state.live - state.clock.fired).places() {
            let server = &self.tables.servers[state.servers[place]].server;
            let is_due = match timer {
                Timer::Restart => server.process.is_none(),
                // A leader's heartbeat fires even if it has no effect, so that a counterexample shows a heartbeat that
                // sends nothing.
                Timer::Heartbeat if server.is_leader() => true,
                Timer::LeaderSilent if state.clock.reset.contains(place) => false,
                _ => self.has_effect(question, state, timer, place),
            };
            if is_due {
                let action = self.tables.timer(timer, place);
                let mut next = self.act(question, state, action, None);
                next.clock.fired |= Servers::only(place);
                edges.push(self.edge(&next, EdgeKind::Time, Some(action)));
            }
        }
    }

    fn client(
        &mut self,
        question: Question<'_>,
        state: &State,
        edges: &mut Vec<Edge>,
    ) -> Option<Outcome> {
        match self.seen(state, |seen| question.goal.after_heartbeats(seen)) {
            Turn::Reached => Some(Outcome::REACHED),
            Turn::Request(action) => {
                let action = self.tables.action(&action);
                let next = self.act(question, &state.in_phase(Phase::CheckQuorum), action, None);
                edges.push(self.edge(&next, EdgeKind::Time, Some(action)));
                None
            }
            Turn::Wait(followers) => {
                self.may_time_out(question, state, followers).map(|_| Outcome::STUCK)
            }
        }
    }

    /// Returns the first of these servers that can time out in this period.
    fn may_time_out(
        &mut self,
        question: Question<'_>,
        state: &State,
        servers: Servers,
    ) -> Option<usize> {
        (servers - state.clock.reset)
            .places()
            .find(|place| self.has_effect(question, state, Timer::Election, *place))
    }

    /// Returns the id of the timeout action that starts a needless election. Call it for a state in which `expand` has
    /// found that violation.
    pub(super) fn needless_election(&mut self, question: Question<'_>, id: u32) -> Option<u32> {
        let state = self.states[id];
        let Turn::Wait(followers) = self.seen(&state, |seen| question.goal.after_heartbeats(seen))
        else {
            return None;
        };
        self.may_time_out(question, &state, followers)
            .map(|place| self.tables.timer(Timer::Election, place))
    }

    fn elections(&mut self, question: Question<'_>, state: State, edges: &mut Vec<Edge>) {
        let mut running = Servers::NONE;
        for place in (state.live - state.clock.reset).places() {
            if self.has_effect(question, &state, Timer::Election, place) {
                running |= Servers::only(place);
                let action = self.tables.timer(Timer::Election, place);
                let mut next = self.act(question, &state.in_phase(Phase::Normalize), action, None);
                next.clock.reset |= Servers::only(place);
                edges.push(self.edge(&next, EdgeKind::Time, Some(action)));
            }
        }
        let (mut next, owed) = (state.in_phase(Phase::EndTransfer), state.clock.owed & running);
        (next.clock.reset, next.clock.owed) =
            (Servers::NONE, if owed.is_empty() { state.live } else { owed });
        edges.push(self.edge(
            &next,
            if owed.is_empty() { EdgeKind::Accepting } else { EdgeKind::Time },
            None,
        ));
    }

    /// Converts an idle state to its normal form, and advances it to the next phase.
    fn normal_form(&mut self, question: Question<'_>, state: State) -> Result<State, Unbounded> {
        let is_real = state.clock.phase == Phase::Begin;
        let mut state = state.in_phase(if is_real { Phase::EndTransfer } else { Phase::Election });
        let mut lowest_active_term = Term(u64::MAX);
        for place in state.live.places() {
            let has_timer = self.has_effect(question, &state, Timer::Election, place);
            let server = &self.tables.servers[state.servers[place]].server;
            if has_timer || server.is_leader() {
                lowest_active_term = lowest_active_term.min(server.current_term());
            }
        }
        let live = state
            .live
            .places()
            .map(|place| &self.tables.servers[state.servers[place]].server)
            .collect_vec();
        let Memory { history, bindings } = &self.tables.memories[state.memory];
        let idle = Idle { live: &live, history, lowest_active_term, is_real };
        let changes = Changes::of(&idle, question.goal.precision(bindings))?;
        if !changes.is_empty() {
            let memory = Memory { history: changes.history(history), bindings: bindings.clone() };
            state.memory = self.tables.memories.id(&memory);
            let changes = self.tables.changes.id(&changes);
            for place in state.live.places() {
                state.servers[place] = self.tables.changed(state.servers[place], changes);
            }
        }
        Ok(self.representative(question, state))
    }

    /// Returns the canonical representative of an idle state under symmetry. The clock is renamed along with the
    /// servers, so a cycle of representatives is fair if and only if the corresponding real run is fair.
    fn representative(&mut self, question: Question<'_>, state: State) -> State {
        if self.renamings.len() < 2 {
            return state;
        }
        // Renaming a server is expensive, so try only the renamings that put the servers' signatures into the
        // lexicographically smallest order.
        let signatures = |renaming: &Renaming| {
            let mut all = [0; Servers::MAX];
            for id in Servers::first(self.size).ids() {
                all[place(renaming.id(id))] =
                    self.tables.summary(state.servers[place(id)]).signature;
            }
            all
        };
        let best =
            self.renamings.iter().enumerate().min_set_by_key(|(_, renaming)| signatures(renaming));
        let tables = &mut self.tables;
        let renamed = |(number, renaming): (usize, &Renaming)| {
            let mut next = state;
            for id in Servers::first(self.size).ids() {
                next.servers[place(renaming.id(id))] =
                    tables.renamed(state.servers[place(id)], (number, renaming));
            }
            for set in [&mut next.live, &mut next.clock.reset, &mut next.clock.owed] {
                *set = set.renamed(renaming);
            }
            let Memory { history, bindings } = &tables.memories[state.memory];
            let renamed = question.goal.renamed(bindings, renaming);
            if renamed != *bindings {
                next.memory =
                    tables.memories.id(&Memory { history: history.clone(), bindings: renamed });
            }
            next
        };
        best.into_iter().map(renamed).min().unwrap_or(state)
    }

    /// Returns the ids of the `Deliver` actions for the most messages that are in flight in any state.
    pub(super) fn fullest_network(&self) -> Vec<u32> {
        let all = (0..).take(self.networks.len()).map(|id| &self.networks[id]);
        all.max_by_key(|it| it.len()).into_iter().flatten().map(|it| it & !NEXT_ROUND).collect()
    }

    /// Returns the ids of the `Deliver` actions for the messages in flight in a state.
    pub(super) fn in_flight(&self, id: u32) -> impl Iterator<Item = u32> {
        self.networks[self.states[id].network].iter().map(|it| it & !NEXT_ROUND)
    }
}
