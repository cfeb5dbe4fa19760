//! The search over any network with a [`Monitor`].
//!
//! A monitor may tell servers apart and react to any delivery, so there is no symmetry reduction, and no message is
//! removed. It never sees the network, so subsumption stays exact. So does saturation, with those idle steps that keep
//! the memory.
//!
//! A *vertex* holds all states that differ only in their messages. The monitor cannot tell these states apart, so it is
//! asked only once about each step of a vertex. The threads expand vertices in parallel, and one thread stores the
//! results.

pub(super) mod steps;
mod vertex;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use self::steps::{Expanded, Monitor, Stepper, Successor};
use self::vertex::{Move, Vertex, VertexKey};
use super::state::Messages;
use crate::control::Control;
use crate::intern::number;
use crate::monitor::Monitored;
use crate::parallel;
use crate::system::{Findings, RunStep, System};
use crate::transition_cache::Cache;

/// The number of vertices that the threads expand at once. Limits are checked in between.
const BATCH: usize = 512;

/// What becomes of states that differ only in [dead messages](System::relevance).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadMessages {
    /// They stay apart, so every step is one of a real run.
    Apart,
    /// They are merged into one state that has the messages of all of them, which leaves far fewer states. More
    /// messages never hide a step. But if a dead message does make a difference, to the monitor or to a server, the
    /// search may take a step that no real run has. A reported run then ends before that step.
    Merged,
}

/// How a state was first reached: the number of the state before it, and the step.
type Trail = Option<(u32, Move)>;

struct Search<S: System> {
    stepper: Stepper<S>,
    numbers: FxHashMap<VertexKey, u32>,
    vertices: Vec<Vertex>,
    /// By the number of a state: its vertex, and its trail.
    states: Vec<(u32, Trail)>,
    /// The vertices with states that are not expanded, by their progress.
    queue: BinaryHeap<Reverse<(u64, u32)>>,
    /// For each local transition, the first state in which it was taken.
    covered: FxHashMap<u32, (u32, Move)>,
    findings: Findings,
}

/// Visits every reachable combination of servers, budgets, history and memory. The monitor comes with its initial
/// memory.
///
/// # Panics
///
/// If no threads can be started.
pub fn search<S: System + 'static>(
    system: Arc<S>,
    (monitor, memory): (&dyn Monitor<S>, u32),
    dead: DeadMessages,
    threads: usize,
    control: &Control,
) -> Monitored<S> {
    let stepper = Stepper::new(Cache::new(system, false, dead == DeadMessages::Merged));
    let (key, messages, findings) = stepper.initial(memory);
    let (numbers, vertices, states, queue, covered) = Default::default();
    let mut search = Search { stepper, numbers, vertices, states, queue, covered, findings };
    search.add(key, messages, None, true);
    let violation = parallel::in_pool(&parallel::pool(threads), || search.run(monitor, control));
    Monitored {
        complete: violation.is_none() && search.queue.is_empty(),
        violation: violation.map(|(state, last)| search.run_to(state, last)),
        findings: search.findings,
        covering_runs: Box::new(move |show| search.show_covering_runs(show)),
    }
}

impl<S: System> Search<S> {
    /// Returns the state in which a violation was found, and the violating step unless the state itself is the
    /// violation.
    fn run(&mut self, monitor: &dyn Monitor<S>, control: &Control) -> Option<(u32, Option<Move>)> {
        if self.findings.broken != 0 {
            return Some((0, None));
        }
        let is_over = |it: &Self| control.stopped().is_some() || it.stepper.is_endless();
        while !self.queue.is_empty() && !is_over(self) {
            let batch: Vec<u32> =
                std::iter::from_fn(|| self.queue.pop()).take(BATCH).map(|it| it.0.1).collect();
            let expand = |it: &u32| self.expand(monitor, *it);
            let (mut expanded, known) = (parallel::map(&batch, expand), self.vertices.len());
            for (vertex, result) in batch.iter().zip(&mut expanded) {
                let vertex = &mut self.vertices[*vertex as usize];
                vertex.set_expanded(&result.saturated);
                vertex.judged = Some(result.judged);
                vertex.exceptions = std::mem::take(&mut result.exceptions).into();
                self.findings.extend(result.findings);
            }
            if let Some(violation) = expanded.iter().find_map(|it| it.violation) {
                return Some(violation);
            }
            let mut steps = 0;
            for Expanded { successors, .. } in expanded {
                steps += successors.len() as u64;
                for successor in &successors {
                    self.take(successor);
                }
            }
            control.progress.add((self.vertices.len() - known) as u64, steps);
        }
        None
    }

    /// Expands a vertex. Most of its successors are known already. They are dropped here, in parallel, to save work for
    /// the single thread that stores the results.
    fn expand(&self, monitor: &dyn Monitor<S>, vertex: u32) -> Expanded {
        let mut expanded = self.stepper.expand(monitor, &self.vertices[vertex as usize]);
        expanded.successors.retain(|it| {
            let known = self.numbers.get(&it.key).map(|at| &self.vertices[*at as usize]);
            !(known.is_some_and(|known| known.subsumes(&self.stepper.cache, &it.messages))
                && self.covered.contains_key(&it.transition))
        });
        expanded
    }

    fn take(&mut self, successor: &Successor) {
        let Successor { key, messages, from, step, transition, needs_check } = *successor;
        self.covered.entry(transition).or_insert((from, step));
        self.add(key, messages, Some((from, step)), needs_check);
    }

    fn add(&mut self, key: VertexKey, messages: Messages, trail: Trail, needs_check: bool) {
        let at = *self.numbers.entry(key).or_insert_with(|| {
            self.vertices.push(Vertex::new(key, needs_check));
            number(self.vertices.len() - 1)
        });
        let vertex = &mut self.vertices[at as usize];
        let was_waiting = vertex.waiting().next().is_some();
        let sent = self.stepper.sent(&key.tuple, messages);
        if vertex.add(&self.stepper.cache, sent, number(self.states.len())) {
            self.states.push((at, trail));
        }
        if !was_waiting && vertex.waiting().next().is_some() {
            self.queue.push(Reverse((self.stepper.progress(&key), at)));
        }
    }

    /// Returns the run to a state and through one more step, with the idle steps whose messages it delivers.
    fn run_to(&self, state: u32, last: Option<Move>) -> Vec<RunStep<S>> {
        let (mut chain, mut next) = (Vec::new(), Some((state, last)));
        while let Some((state, step)) = next {
            let (vertex, trail) = self.states[state as usize];
            chain.push((&self.vertices[vertex as usize], step));
            next = trail.map(|(before, step)| (before, Some(step)));
        }
        self.stepper.run_along(chain.into_iter().rev())
    }

    /// Leaves out a run if it is the beginning of another one.
    fn show_covering_runs(&self, show: &mut dyn FnMut(Vec<RunStep<S>>) -> bool) {
        let mut on_the_way = FxHashSet::default();
        for (state, _) in self.covered.values() {
            let mut trail = self.states[*state as usize].1;
            while let Some(step) = trail.filter(|it| on_the_way.insert(*it)) {
                trail = self.states[step.0 as usize].1;
            }
        }
        let mut ends = self.covered.values().filter(|it| !on_the_way.contains(it));
        ends.all(|(state, step)| show(self.run_to(*state, Some(*step))));
    }
}
