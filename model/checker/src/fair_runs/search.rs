//! The entry point of the search. It checks the fair runs from one start state at a time, in a single graph that all
//! threads share.

use std::fmt;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::cancellation::Cancellation;
use super::components::{Components, Outcome};
use super::continuation::{Continuation, continuation};
use super::fairness::{Deliveries, Fairness, Servers};
use super::goal::{Case, Question, Start};
use super::multiplication::Multiplication;
use super::scheduler::Scheduler;
use crate::cluster::rename::Renaming;

/// The maximum number of states in a graph, at about 70 bytes each. A full graph is cleared and rebuilt, so this limits
/// only the number of states that are reachable from a single start state.
pub(crate) const MAX_STATES: usize = 1 << 24;

/// The state limit when a single run is checked, for example in a replay.
const MAX_STATES_OF_ONE_RUN: usize = 1 << 18;

/// The state limit of a [sample](FairRuns::sample). It is low because a property-based test takes a sample for each of
/// its hundreds of runs.
const MAX_STATES_OF_SAMPLE: usize = 1 << 14;

/// An interned server state takes about as much memory as this many graph states.
const SERVER_WEIGHT: usize = 32;

/// A state of the graph takes about as much memory as this many messages in its list of those in flight.
const MESSAGES_PER_STATE: usize = 8;

/// The number of states that may still be visited after cancellation is requested, so that a small counterexample can
/// still be built.
const STATES_AFTER_A_STOP: usize = 1 << 14;

/// The graph of the fair runs towards one goal, for one protocol and one set of settings.
pub(crate) struct FairRuns {
    pub(crate) fairness: Fairness,
    renamings: Vec<Renaming>,
    max_states: usize,
    is_sample: bool,
    cancellation: Arc<Cancellation>,
    states_after_a_stop: AtomicUsize,
    graph: Mutex<Graph>,
    /// The union of all outcomes so far.
    seen: AtomicU8,
    /// The cause of the first undecided outcome, if that is a step which multiplies messages.
    multiplication: OnceLock<Option<Multiplication>>,
}

enum Graph {
    Empty,
    Built(Box<(Scheduler, Components)>),
    /// The graph exceeded its state limit, and the search gave up. No further start state is tried, because each would
    /// probably take as long to fail.
    Overflowed,
}

impl fmt::Debug for FairRuns {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("FairRuns").field("fairness", &self.fairness).finish_non_exhaustive()
    }
}

impl FairRuns {
    /// Creates the graph for an exhaustive search. The goal must be invariant under `renamings`, which are used for
    /// symmetry reduction.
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
            cancellation,
            states_after_a_stop: AtomicUsize::new(0),
            graph,
            seen,
            multiplication: OnceLock::new(),
        }
    }

    /// Sets the maximum number of states in the graph.
    pub(crate) fn limited_to(self, max_states: usize) -> FairRuns {
        FairRuns { max_states, ..self }
    }

    pub(crate) fn multiplication(&self) -> Option<Multiplication> {
        self.multiplication.get().cloned().flatten()
    }

    /// Creates a graph with a low state limit, for callers that need a quick answer and cannot be cancelled.
    pub(crate) fn of_one_run(fairness: Fairness) -> FairRuns {
        FairRuns {
            max_states: MAX_STATES_OF_ONE_RUN,
            ..FairRuns::new(fairness, Vec::new(), Arc::default())
        }
    }

    /// Creates a small subgraph: it has every order of election timeouts, but only one order of all other events. An
    /// omitted order might leave a loop, so a violation found here must be confirmed in the full graph.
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

    /// Returns the union of the outcomes of all start states checked so far.
    pub(crate) fn seen(&self) -> Outcome {
        Outcome(self.seen.load(Relaxed))
    }

    /// Searches the fair runs from `start` in each of the cases, and returns the union of their outcomes.
    ///
    /// # Errors
    ///
    /// Returns the index of the first case that violates the property.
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
            if result.is_ok_and(Outcome::is_undecided) && (was_empty || !self.is_full(scheduler)) {
                self.multiplication.get_or_init(|| Multiplication::find(scheduler));
            }
            if result.is_err() || !self.is_full(scheduler) {
                break result;
            }
            *graph = if was_empty { Graph::Overflowed } else { Graph::Empty };
        };
        self.seen.fetch_or(result.unwrap_or(Outcome::STUCK).0, Relaxed);
        result
    }

    /// Returns whether the search must abort. It is called once per state: after cancellation is requested, it allows
    /// another [`STATES_AFTER_A_STOP`] states.
    fn is_cancelled(&self) -> bool {
        self.cancellation.is_requested()
            && self.states_after_a_stop.fetch_add(1, Relaxed) > STATES_AFTER_A_STOP
            && self.cancellation.ends_evaluation()
    }

    fn is_full(&self, scheduler: &Scheduler) -> bool {
        let of_parts = SERVER_WEIGHT * scheduler.tables.servers.len()
            + scheduler.stored_messages / MESSAGES_PER_STATE;
        scheduler.states.len() + of_parts > self.max_states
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

    /// Returns candidate counterexamples for one case: fair runs that never reach the goal. Runs into a state from
    /// which the goal is unreachable are preferred. The candidates differ only in how often they repeat the loop.
    pub(crate) fn counterexamples(
        deliveries: Deliveries,
        question: Question<'_>,
        start: Start<'_>,
        case: &Case,
        cancellation: &Arc<Cancellation>,
    ) -> Vec<Continuation> {
        // Symmetry reduction is off here, so that the actions in the graph refer to the real server ids.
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
