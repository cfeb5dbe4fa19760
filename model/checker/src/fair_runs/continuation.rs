//! Builds a counterexample: finds a short path to a violating component, and a fair cycle within that component. Then
//! it executes both on the real servers, whose terms and indexes are not renumbered.

use std::collections::VecDeque;

use itertools::Itertools as _;
use raft_trace::{Action, Envelope};
use rustc_hash::{FxHashMap, FxHashSet};

use super::components::{Components, Edge, EdgeKind};
use super::goal::{Case, Question, Start, at_start};
use super::scheduler::{Phase, Scheduler};
use crate::cluster::place;
use crate::cluster::server::Server;

/// The maximum number of loop iterations in a counterexample. The real gaps between terms may need several iterations
/// to grow wide enough that the normal form repeats.
const MAX_PASSES: usize = 4;

/// The steps after the faults end.
#[derive(Clone, Debug)]
pub(crate) struct Continuation {
    pub(crate) actions: Vec<Action>,
    /// The number of steps before the loop, or `None` if the run ends with a needless election.
    pub(crate) loop_start: Option<usize>,
    pub(crate) can_leave: bool,
}

/// An edge, preceded by its source state.
type Move = (u32, Edge);

/// Returns the lassos from the state `first` to the nearest violating component, with one to [`MAX_PASSES`] iterations
/// of the loop. Components without an exit are preferred.
pub(super) fn continuation(
    question: Question<'_>,
    start: Start<'_>,
    case: &Case,
    (scheduler, components): (&mut Scheduler, &Components),
    first: u32,
    is_cancelled: &dyn Fn() -> bool,
) -> Option<Vec<Continuation>> {
    let can_leave = components.found.iter().all(|it| it.has_exit);
    let found = components.found.iter().filter(|it| it.has_exit == can_leave);
    // Enter each component at a state in normal form, so that the loop starts there. A livelock has no such state, and
    // may be entered anywhere.
    let mut entries = FxHashMap::default();
    for component in found {
        let is_normal = |node: &&u32| scheduler.states[**node].clock.phase == Phase::Election;
        let normal = component.nodes.iter().filter(is_normal).copied().collect_vec();
        entries.extend(
            if normal.is_empty() { &component.nodes } else { &normal }
                .iter()
                .map(|it| (*it, component)),
        );
    }
    let mut graph = Paths { question, is_cancelled, scheduler };
    let mut stem = Vec::new();
    if !entries.contains_key(&first) {
        stem = graph.shortest(
            first,
            |it| components.is_visited(it),
            |it| entries.contains_key(&it.to),
        )?;
    }
    let entry = stem.last().map_or(first, |(_, edge)| edge.to);
    let cycle = graph.cycle(entry, &entries[&entry].nodes.iter().copied().collect());

    let mut run = RealRun::new(question, scheduler, start, case);
    run.follow(&stem)?;
    let Some(cycle) = cycle else {
        let timeout = run.scheduler.needless_election(question, entry)?;
        run.actions.push(run.scheduler.tables.actions[timeout].clone());
        return Some(vec![Continuation { actions: run.actions, loop_start: None, can_leave }]);
    };
    let pass = |_| {
        let loop_start = Some(run.actions.len());
        run.follow(&cycle)?;
        Some(Continuation { actions: run.actions.clone(), loop_start, can_leave })
    };
    Some((0..MAX_PASSES).map_while(pass).collect())
}

struct Paths<'a> {
    question: Question<'a>,
    /// Returns whether to abort the path search. It is called once per state.
    is_cancelled: &'a dyn Fn() -> bool,
    scheduler: &'a mut Scheduler,
}

impl Paths<'_> {
    /// Returns a shortest path that visits only states accepted by `permits`, and ends with an edge accepted by
    /// `is_wanted`.
    fn shortest(
        &mut self,
        from: u32,
        permits: impl Fn(u32) -> bool,
        is_wanted: impl Fn(&Edge) -> bool,
    ) -> Option<Vec<Move>> {
        let (mut parents, mut queue) = (FxHashMap::<u32, Move>::default(), VecDeque::from([from]));
        while let Some(state) = queue.pop_front().filter(|_| !(self.is_cancelled)()) {
            let mut edges = Vec::new();
            self.scheduler.expand(self.question, state, &mut edges);
            for edge in edges.into_iter().filter(|it| permits(it.to)) {
                if is_wanted(&edge) {
                    let back = std::iter::successors(Some((state, edge)), |(it, _)| {
                        parents.get(it).copied()
                    });
                    return Some(back.collect_vec().into_iter().rev().collect());
                }
                if edge.to != from && !parents.contains_key(&edge.to) {
                    parents.insert(edge.to, (state, edge));
                    queue.push_back(edge.to);
                }
            }
        }
        None
    }

    /// Returns a fair cycle through `entry` within a component. The cycle contains an accepting edge if possible.
    /// Otherwise it is a livelock that delivers every message, and gives a step to every server with pending work.
    /// Returns `None` if the component is a single state without edges.
    fn cycle(&mut self, entry: u32, component: &FxHashSet<u32>) -> Option<Vec<Move>> {
        let inside = |state| component.contains(&state);
        let end = |path: &[Move]| path.last().map_or(entry, |(_, edge)| edge.to);
        let mut cycle =
            self.shortest(entry, inside, |it| it.kind == EdgeKind::Accepting).unwrap_or_default();
        if cycle.is_empty() {
            let scheduler = &*self.scheduler;
            let servers = scheduler.states[entry].servers;
            let work =
                servers.iter().filter_map(|it| scheduler.tables.summary(*it).work.first().copied());
            for action in scheduler.in_flight(entry).chain(work).collect_vec() {
                if !cycle.iter().any(|(_, edge)| edge.action == Some(action)) {
                    cycle.extend(
                        self.shortest(end(&cycle), inside, |it| it.action == Some(action))
                            .unwrap_or_default(),
                    );
                }
            }
        }
        if cycle.is_empty() || end(&cycle) != entry {
            cycle.extend(self.shortest(end(&cycle), inside, |it| it.to == entry)?);
        }
        Some(cycle)
    }
}

/// Replays a path of the graph on the real servers, whose terms and indexes are not renumbered.
struct RealRun<'a> {
    question: Question<'a>,
    scheduler: &'a mut Scheduler,
    case: &'a Case,
    servers: Vec<Server>,
    /// The real messages in flight, each with the id of the corresponding `Deliver` action in the graph.
    in_flight: Vec<(u32, Envelope)>,
    actions: Vec<Action>,
}

impl<'a> RealRun<'a> {
    /// Starts the run: crashes the servers that stay down, and drops the messages addressed to them.
    fn new(
        question: Question<'a>,
        scheduler: &'a mut Scheduler,
        start: Start<'_>,
        case: &'a Case,
    ) -> RealRun<'a> {
        let servers = start.servers.iter().map(|it| at_start(it, true)).collect_vec();
        let crashing =
            servers.iter().filter(|it| it.process.is_some() && !case.live.contains(place(it.id)));
        let crash = |it: &Server| Action::Crash {
            server: it.id,
            writes_kept: 0,
            applied_kept: it.disk.log.base().index,
        };
        let actions = crashing.map(crash).collect();
        let mut run =
            RealRun { question, scheduler, case, servers, in_flight: Vec::new(), actions };
        for envelope in start.in_flight {
            let delivery = run.scheduler.tables.action(&Action::Deliver((*envelope).clone()));
            run.send(delivery, (*envelope).clone());
        }
        run
    }

    fn send(&mut self, delivery: u32, envelope: Envelope) {
        if self.case.live.contains(place(envelope.to)) {
            self.in_flight.push((delivery, envelope));
        } else {
            self.actions.push(Action::Drop(envelope));
        }
    }

    /// Executes the steps of a path on the real servers. Returns `None` if their behaviour diverges from the path.
    fn follow(&mut self, path: &[Move]) -> Option<()> {
        for (state, action) in path.iter().filter_map(|(state, edge)| Some((*state, edge.action?)))
        {
            let tables = &mut self.scheduler.tables;
            let (mut real, place) = (tables.actions[action].clone(), tables.actor(action));
            if let Action::Deliver(envelope) = &mut real {
                let position =
                    self.in_flight.iter().position(|(delivery, _)| *delivery == action)?;
                *envelope = self.in_flight.remove(position).1;
                if self.servers[place].process.is_none() {
                    // The server has halted.
                    self.actions.push(Action::Drop(envelope.clone()));
                    continue;
                }
            }
            let step =
                tables.step(self.question, self.scheduler.states[state].servers[place], action);
            let deliveries = tables.steps[step].sent.clone();
            let local = self.question.step(&self.servers[place], &real)?;
            (deliveries.len() == local.reaction.sent.len()).then_some(())?;
            self.servers[place] = local.after;
            self.actions.push(real);
            deliveries
                .into_iter()
                .zip(local.reaction.sent)
                .for_each(|(delivery, it)| self.send(delivery, it));
        }
        Some(())
    }
}
