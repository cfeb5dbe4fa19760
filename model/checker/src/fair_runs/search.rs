//! The entry point: judges the fair runs from one state after another, in one graph that all threads share.

use std::fmt;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use super::cancellation::Cancellation;
use super::components::{Components, Outcome};
use super::continuation::{Continuation, continuation};
use super::fairness::{Deliveries, Fairness, Servers};
use super::goal::{Case, Question, Start};
use super::scheduler::Scheduler;
use crate::cluster::rename::Renaming;

/// The most states that a graph holds, at about 70 bytes each. A full graph is cleared, so this limits only the states
/// that can be reached from a single start.
const MAX_STATES: usize = 1 << 24;

/// The limit for a search that may give up, for all its starts together: a few seconds.
const MAX_STATES_OF_ATTEMPT: usize = 1 << 21;

/// The limit for a graph that judges a single run.
const MAX_STATES_OF_ONE_RUN: usize = 1 << 18;

/// The limit for a sample. A property-based test takes one for each of its hundreds of runs.
const MAX_STATES_OF_SAMPLE: usize = 1 << 14;

/// A server takes as much memory as this many states.
const SERVER_WEIGHT: usize = 32;

/// The states that a graph may still add after a stop, so that a small counterexample can be built.
const STATES_AFTER_A_STOP: usize = 1 << 14;

/// The graph of the fair runs towards one goal, for one protocol and one set of settings.
pub(crate) struct FairRuns {
    pub(crate) fairness: Fairness,
    renamings: Vec<Renaming>,
    max_states: usize,
    is_sample: bool,
    /// Whether a full graph is given up, instead of cleared for the next start.
    is_attempt: bool,
    cancellation: Arc<Cancellation>,
    states_after_a_stop: AtomicUsize,
    graph: Mutex<Graph>,
    /// The union of all outcomes so far.
    seen: AtomicU8,
}

enum Graph {
    Empty,
    Built(Box<(Scheduler, Components)>),
    /// The runs from one start did not fit. Other starts would take as long to fail, so none is tried.
    Overflowed,
}

impl fmt::Debug for FairRuns {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("FairRuns").field("fairness", &self.fairness).finish_non_exhaustive()
    }
}

impl FairRuns {
    /// Creates the graph for an exhaustive search. The goal must not tell the states apart that `renamings` map to each
    /// other.
    pub(crate) fn new(
        fairness: Fairness,
        renamings: Vec<Renaming>,
        cancellation: Arc<Cancellation>,
    ) -> FairRuns {
        let (graph, seen) = (Mutex::new(Graph::Empty), AtomicU8::new(0));
        FairRuns {
            fairness,
            renamings,
            max_states: MAX_STATES,
            is_sample: false,
            is_attempt: false,
            cancellation,
            states_after_a_stop: AtomicUsize::new(0),
            graph,
            seen,
        }
    }

    /// Creates the graph for a search that seeks a violation, and claims nothing if it finds none.
    pub(crate) fn of_attempt(renamings: Vec<Renaming>) -> FairRuns {
        FairRuns {
            max_states: MAX_STATES_OF_ATTEMPT,
            is_attempt: true,
            ..FairRuns::new(Fairness::default(), renamings, Arc::default())
        }
    }

    /// Creates a graph with a low limit, for callers that cannot wait or be cancelled.
    pub(crate) fn of_one_run(fairness: Fairness) -> FairRuns {
        FairRuns {
            max_states: MAX_STATES_OF_ONE_RUN,
            ..FairRuns::new(fairness, Vec::new(), Arc::default())
        }
    }

    /// Creates a small part of the graph: every order of election timeouts, but one order of everything else. Another
    /// order may lead out of a loop, so a violation has to be confirmed in the whole graph.
    pub(crate) fn sample(fairness: Fairness) -> FairRuns {
        FairRuns {
            max_states: MAX_STATES_OF_SAMPLE,
            is_sample: true,
            ..FairRuns::of_one_run(fairness)
        }
    }

    pub(crate) fn cancellation(&self) -> &Arc<Cancellation> {
        &self.cancellation
    }

    /// Returns the union of the outcomes of all starts so far.
    pub(crate) fn seen(&self) -> Outcome {
        Outcome(self.seen.load(Relaxed))
    }

    /// Returns the union of the outcomes of the cases.
    ///
    /// # Errors
    ///
    /// The position of the first case that violates the property.
    pub(crate) fn judge(
        &self,
        question: Question<'_>,
        start: Start<'_>,
        cases: &[Case],
        demands_every_run: bool,
    ) -> Result<Outcome, usize> {
        let mut graph = self.graph.lock().unwrap_or_else(PoisonError::into_inner);
        let result = loop {
            let was_empty = matches!(*graph, Graph::Empty);
            if was_empty && start.servers.len() <= Servers::MAX {
                let mut scheduler = Scheduler::new(
                    start.servers.len(),
                    self.fairness.deliveries,
                    self.renamings.clone(),
                );
                scheduler.is_sample = self.is_sample;
                *graph = Graph::Built(Box::new((scheduler, Components::default())));
            }
            let Graph::Built(built) = &mut *graph else { break Ok(Outcome::ABORTED) };
            let (scheduler, components) = &mut **built;
            let starts = scheduler.starts(question, start, cases).into_iter().enumerate();
            let result = { starts }.try_fold(Outcome::REACHED, |all, (position, first)| {
                let outcome = self.search(question, scheduler, components, first);
                if outcome.violates(demands_every_run) { Err(position) } else { Ok(all | outcome) }
            });
            components.found.clear();
            if result.is_err() || !self.is_full(scheduler) {
                break result;
            }
            *graph = if was_empty || self.is_attempt { Graph::Overflowed } else { Graph::Empty };
        };
        self.seen.fetch_or(result.unwrap_or(Outcome::STUCK).0, Relaxed);
        result
    }

    /// Counts one more state, and returns whether it is beyond those that a stopped search may still add.
    fn is_cancelled(&self) -> bool {
        self.cancellation.is_requested()
            && self.states_after_a_stop.fetch_add(1, Relaxed) > STATES_AFTER_A_STOP
            && self.cancellation.ends_evaluation()
    }

    fn is_full(&self, scheduler: &Scheduler) -> bool {
        scheduler.states.len() + SERVER_WEIGHT * scheduler.tables.servers.len() > self.max_states
    }

    fn search(
        &self,
        question: Question<'_>,
        scheduler: &mut Scheduler,
        components: &mut Components,
        first: u32,
    ) -> Outcome {
        components.outcome(first, |state, edges| {
            if self.is_cancelled() || self.is_full(scheduler) {
                return Some(Outcome::ABORTED);
            }
            scheduler.expand(question, state, edges)
        })
    }

    /// Returns the fair runs that never reach the goal in one case: preferably into a state that cannot reach it. They
    /// differ only in how often they repeat their loop before its last pass.
    pub(crate) fn counterexamples(
        deliveries: Deliveries,
        question: Question<'_>,
        start: Start<'_>,
        case: &Case,
        cancellation: &Arc<Cancellation>,
    ) -> Vec<Continuation> {
        // Without symmetry reduction, the actions of the graph are those of the real servers.
        let runs = FairRuns::new(Fairness::default(), Vec::new(), Arc::clone(cancellation));
        let mut scheduler = Scheduler::new(start.servers.len(), deliveries, Vec::new());
        let mut components = Components::default();
        let first = scheduler.starts(question, start, std::slice::from_ref(case))[0];
        let outcome = runs.search(question, &mut scheduler, &mut components, first);
        if outcome.has(Outcome::ABORTED) && cancellation.has_happened() {
            return Vec::new();
        }
        let is_cancelled = || runs.is_cancelled();
        continuation(question, start, case, (&mut scheduler, &components), first, &is_cancelled)
            .unwrap_or_default()
    }
}
