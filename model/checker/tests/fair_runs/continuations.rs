//! The runs after the faults end, unfolded up to a horizon. A set of servers is a bit mask of their positions.

use raft_checker::cluster::server::Server;
use raft_checker::fair_runs::Deliveries;
use raft_core::{NodeId, Term};
use raft_trace::Action;

use super::faults::log;
use super::steps::{Numbered, Steps, id};

/// The horizon: a state is not expanded if a log has grown by more entries, if more messages are in flight, or if more
/// states were found before it.
const MAX_NEW_ENTRIES: usize = 3;
const MAX_IN_FLIGHT: usize = 12;
const MAX_STATES: usize = 100_000;

/// A server that is two terms behind is still behind after it times out, and the replies then tell it the newer term.
/// So larger gaps between terms behave like this one.
const MAX_TERM_GAP: u64 = 2;

/// The action that each server takes at most once in a phase. Phase 0 precedes the first period; the others form a period.
const PHASES: [fn(NodeId) -> Action; 6] = [
    |server| Action::Restart { server },
    |server| Action::EndTransfer { server },
    |server| Action::Heartbeat { server },
    |server| Action::CheckQuorum { server },
    |server| Action::LeaderSilent { server },
    |server| Action::ElectionTimeout { server },
];
const RESTARTS: usize = 0;
const SILENCES: usize = 4;
const TIMEOUTS: usize = 5;

/// The servers of a cluster, with `None` for each server that stays down.
pub(super) type Live = Vec<Option<usize>>;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct State {
    servers: Live,
    /// The deliveries that can happen now, sorted.
    arriving: Vec<usize>,
    /// The deliveries that wait for the next round, sorted.
    next_round: Vec<usize>,
    phase: usize,
    /// The servers that have taken the action of this phase.
    fired: u8,
    /// The servers whose election timer was reset in this period.
    reset: u8,
}

#[derive(Clone, Copy)]
pub(super) struct Edge {
    pub(super) to: usize,
    /// If the edge ends a period: the servers whose election timer could have fired in it, but did not.
    pub(super) postponed: Option<u8>,
}

pub(super) struct Continuations {
    /// The distinct combinations of servers.
    pub(super) clusters: Vec<Live>,
    /// For each state, the position of its servers in `clusters`. The start states come first, in the given order.
    pub(super) cluster_of: Vec<usize>,
    /// For each state, its edges. There are none exactly if the state is beyond the horizon.
    pub(super) edges: Vec<Vec<Edge>>,
    pub(super) predecessors: Vec<Vec<usize>>,
}

impl Continuations {
    /// Unfolds the runs from distinct start states. `steps` must know only the servers of the runs with faults.
    pub(super) fn unfold(
        starts: Vec<Live>,
        deliveries: Deliveries,
        steps: &mut Steps,
    ) -> Continuations {
        let length = |server: &Server| log(server).entries().len();
        let max_length = steps.servers.values.iter().map(length).max().unwrap() + MAX_NEW_ENTRIES;
        let (mut states, mut edges) = (Numbered::new(), Vec::<Vec<Edge>>::new());
        for servers in starts {
            states.number(State { servers, ..State::default() });
        }
        while let Some(state) = states.values.get(edges.len()).cloned() {
            let is_long = |it: &usize| length(&steps.servers.values[*it]) > max_length;
            let is_beyond = edges.len() > MAX_STATES
                || state.arriving.len() + state.next_round.len() > MAX_IN_FLIGHT
                || state.servers.iter().flatten().any(is_long);
            let next = if is_beyond { Vec::new() } else { state.successors(deliveries, steps) };
            let edge = |(to, postponed)| Edge { to: states.number(to), postponed };
            edges.push(next.into_iter().map(edge).collect());
        }
        let mut predecessors = vec![Vec::new(); edges.len()];
        for (from, edges) in edges.iter().enumerate() {
            for edge in edges {
                predecessors[edge.to].push(from);
            }
        }
        let mut clusters = Numbered::new();
        let cluster_of = states.values.into_iter().map(|it| clusters.number(it.servers)).collect();
        Continuations { clusters: clusters.values, cluster_of, edges, predecessors }
    }
}

impl State {
    /// Returns each next state, with the label [`Edge::postponed`].
    fn successors(mut self, deliveries: Deliveries, steps: &mut Steps) -> Vec<(State, Option<u8>)> {
        let mut next = if self.phase == RESTARTS { self.timers(steps) } else { Vec::new() };
        if next.is_empty() {
            next = self.work(deliveries, steps);
        }
        while next.is_empty() && self.phase < TIMEOUTS {
            next = self.timers(steps);
            if next.is_empty() {
                (self.phase, self.fired) = (self.phase + 1, 0);
            }
        }
        let mut end = None;
        if next.is_empty() {
            // Election timeouts are optional, so the period may end here as well.
            next = self.timers(steps);
            let postponed = next.iter().fold(0, |all, it| all | it.fired) & !self.fired;
            let servers = renumbered(&self.servers, steps);
            end =
                Some((State { servers, phase: RESTARTS + 1, ..State::default() }, Some(postponed)));
        }
        next.into_iter().map(|it| (it, None)).chain(end).collect()
    }

    /// Returns the states after one more server has taken the action of this phase.
    fn timers(&self, steps: &mut Steps) -> Vec<State> {
        let excluded = self.fired | if self.phase >= SILENCES { self.reset } else { 0 };
        let fire = |place: usize| {
            let action = steps.actions.number(PHASES[self.phase](id(place)));
            // What a timer sends is the first round.
            let next = self.after(action, Deliveries::Any, steps)?;
            Some(State { fired: self.fired | (1 << place), ..next })
        };
        (0..self.servers.len())
            .filter(|place| excluded & (1 << place) == 0)
            .filter_map(fire)
            .collect()
    }

    fn work(&self, deliveries: Deliveries, steps: &mut Steps) -> Vec<State> {
        let mut next = Vec::new();
        for position in 0..self.arriving.len() {
            let mut rest = self.clone();
            let delivery = rest.arriving.remove(position);
            next.push(rest.after(delivery, deliveries, steps).unwrap_or(rest));
        }
        if deliveries == Deliveries::Any || next.is_empty() {
            for server in self.servers.iter().flatten() {
                for action in local_work(&steps.servers.values[*server]) {
                    let action = steps.actions.number(action);
                    next.extend(self.after(action, deliveries, steps));
                }
            }
        }
        if next.is_empty() && !self.next_round.is_empty() {
            let arriving = self.next_round.clone();
            return State { arriving, next_round: Vec::new(), ..self.clone() }
                .work(deliveries, steps);
        }
        next
    }

    /// Returns `None` if the server stays down, or if the action is impossible or has no effect.
    fn after(&self, action: usize, deliveries: Deliveries, steps: &mut Steps) -> Option<State> {
        let actor = steps.actor(action);
        let step = steps.take(self.servers[actor]?, action)?;
        let mut next = self.clone();
        next.servers[actor] = Some(step.server);
        if step.resets_timer && self.phase != RESTARTS {
            next.reset |= 1 << actor;
        }
        let network =
            if deliveries == Deliveries::Any { &mut next.arriving } else { &mut next.next_round };
        network.extend(step.sent.iter().filter(|it| self.servers[steps.actor(**it)].is_some()));
        network.sort_unstable();
        Some(next)
    }
}

fn local_work(server: &Server) -> Vec<Action> {
    let Some(process) = &server.process else { return Vec::new() };
    let syncs = (1..=process.writes.len()).map(|writes| Action::Sync { server: server.id, writes });
    syncs.chain(process.apply_queue.front().map(|_| Action::Apply { server: server.id })).collect()
}

/// Shrinks the gaps between the terms above all logs, so that lost elections form cycles. No work is outstanding at
/// the end of a period, so these terms occur only as current terms.
fn renumbered(servers: &[Option<usize>], steps: &mut Steps) -> Live {
    let live = || servers.iter().flatten().map(|it| &steps.servers.values[*it]);
    let floor = live().map(|it| log(it).last().term.0).max().unwrap();
    let mut terms: Vec<u64> =
        live().map(|it| it.current_term().0).filter(|it| *it > floor).collect();
    terms.push(floor);
    terms.sort_unstable();
    let mut renumber = |number: usize| {
        let term = steps.servers.values[number].current_term().0;
        let gaps = terms.windows(2).filter(|pair| pair[1] <= term).map(|pair| pair[1] - pair[0]);
        let excess: u64 = gaps.map(|gap| gap.saturating_sub(MAX_TERM_GAP)).sum();
        if excess == 0 {
            return number;
        }
        let mut server = steps.servers.values[number].clone();
        server.disk.current_term = Term(term - excess);
        server.process.as_mut().unwrap().node.current_term = Term(term - excess);
        steps.servers.number(server)
    };
    servers.iter().map(|it| it.map(&mut renumber)).collect()
}
