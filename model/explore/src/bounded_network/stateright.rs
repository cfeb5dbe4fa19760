//! Runs stateright on a [`Model`]. `cargo verify figure-3` calls stateright here: `Adapter` implements stateright's
//! `Model` trait, and [`search`] starts its checker.
//!
//! Stateright only enumerates states and evaluates properties. It reports a search as done even if it was cut short,
//! its counterexamples need not be the shortest, and with one thread it ignores its own time limit. So this module
//! enforces the limits, decides whether the search was complete, and extracts the counterexample.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use stateright::{Checker, HasDiscoveries, Model as _, Property as Condition};

use super::path::Path;
use super::{Action, Counts, Model, Next, State};
use crate::control::Control;
use crate::system::{Findings, System};

/// One of stateright's strategies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// Breadth first; with several threads, not in level order.
    Bfs,
    /// Depth first, with the least memory.
    Dfs,
}

/// The outcome of a run of stateright.
pub struct Outcome<S: System> {
    /// The counts.
    pub counts: Counts,
    /// A counterexample, if one was found. It need not be a shortest one.
    pub violation: Option<Path<S>>,
    /// Whether every state was visited.
    pub complete: bool,
}

/// The model as stateright sees it.
struct Adapter<S: System> {
    model: Arc<Model<S>>,
    counters: Arc<Counters>,
    /// The name and the bit of each property that has its own condition.
    named: Vec<(&'static str, u64)>,
    /// The bits of all other properties.
    unnamed: u64,
}

/// The maximum number of properties with their own condition. For every state, stateright looks up every condition in a
/// shared table. With a condition for each property of the Raft checker, that cost a fifth of the time.
const MAX_NAMED: usize = 5;

impl<S: System> Adapter<S> {
    fn new(model: &Arc<Model<S>>) -> Adapter<S> {
        let counters = Arc::new(Counters {
            threads: (0..COUNTERS).map(|_| ThreadCounters::default()).collect(),
            stop: AtomicBool::new(false),
            violated: AtomicBool::new(false),
        });
        let mut named = model.system().named_properties();
        named.truncate(MAX_NAMED);
        let unnamed = named.iter().fold(u64::MAX, |rest, &(_, bit)| rest & !bit);
        Adapter { model: Arc::clone(model), counters, named, unnamed }
    }

    /// The condition of the `N`th named property. Stateright takes function pointers, which cannot capture an index.
    fn named_holds<const N: usize>(&self, state: &State) -> bool {
        self.holds(self.named[N].1, state)
    }

    /// Returns whether the step to a state violated none of the properties in `bits`. Once a violation is ending the
    /// search, this is always true, so that a state that is still queued does not replace the counterexample.
    fn holds(&self, bits: u64, state: &State) -> bool {
        state.broken & bits == 0 || self.counters.violated.load(Ordering::Relaxed)
    }
}

/// The counts that stateright does not keep. Each thread has its own counters, because contention on a shared counter
/// would cost more than the search itself.
struct Counters {
    threads: Vec<ThreadCounters>,
    stop: AtomicBool,
    /// Whether the search is ending because stateright has recorded a violation.
    violated: AtomicBool,
}

#[derive(Default)]
#[repr(align(128))]
struct ThreadCounters {
    expanded: AtomicU64,
    orbit: AtomicU64,
    hash: AtomicU64,
    transitions: AtomicU64,
    blocked: AtomicU64,
}

/// The number of counters. If there are more threads than this, some of them share counters.
const COUNTERS: usize = 64;

thread_local! {
    static THREAD: usize = {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        NEXT.fetch_add(1, Ordering::Relaxed) % COUNTERS
    };
}

impl Counters {
    fn mine(&self) -> &ThreadCounters {
        &self.threads[THREAD.with(|thread| *thread)]
    }

    fn sum(&self, which: impl Fn(&ThreadCounters) -> &AtomicU64) -> u64 {
        let values = self.threads.iter().map(|thread| which(thread).load(Ordering::Relaxed));
        values.fold(0, u64::wrapping_add)
    }
}

impl<S: System + 'static> stateright::Model for Adapter<S> {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.model.init()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if self.counters.stop.load(Ordering::Relaxed) {
            return;
        }
        // Stateright stops at once only if all of its conditions fail. Otherwise it would expand a violating state, and
        // the counts and findings would depend on which properties are named.
        if state.broken != 0 && !self.model.system().examines() {
            self.counters.violated.store(true, Ordering::Relaxed);
            self.counters.stop.store(true, Ordering::Relaxed);
            return;
        }
        let mine = self.counters.mine();
        mine.expanded.fetch_add(1, Ordering::Relaxed);
        mine.orbit.fetch_add(u64::from(state.orbit), Ordering::Relaxed);
        mine.hash.fetch_add(state.fingerprint, Ordering::Relaxed);
        self.model.enabled(state, actions);
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        match self.model.next(state, action) {
            Next::Idle => None,
            Next::Blocked => {
                self.counters.mine().blocked.fetch_add(1, Ordering::Relaxed);
                None
            }
            Next::State(next, findings) => {
                self.counters.mine().transitions.fetch_add(1, Ordering::Relaxed);
                self.model.note(findings);
                Some(next)
            }
        }
    }

    fn properties(&self) -> Vec<Condition<Self>> {
        let predicates: [fn(&Self, &State) -> bool; MAX_NAMED] = [
            Self::named_holds::<0>,
            Self::named_holds::<1>,
            Self::named_holds::<2>,
            Self::named_holds::<3>,
            Self::named_holds::<4>,
        ];
        let mut conditions: Vec<Condition<Self>> = Vec::new();
        for (&(name, _), holds) in self.named.iter().zip(predicates) {
            conditions.push(Condition::always(name, holds));
        }
        conditions.push(Condition::always(OTHERS_HOLD, |adapter: &Self, state: &State| {
            adapter.holds(adapter.unnamed, state)
        }));
        if self.model.system().examines() {
            let examined = |adapter: &Self, state: &State| {
                if adapter.counters.stop.load(Ordering::Relaxed) {
                    return true;
                }
                let mut findings = Findings::default();
                let broken = adapter.model.examine(state, &mut findings);
                adapter.model.note(findings);
                broken == state.broken
            };
            conditions.push(Condition::always(EXAMINED, examined));
        }
        conditions
    }
}

/// The condition that the step to a state violated none of the properties that have no condition of their own.
const OTHERS_HOLD: &str = "every other property holds";

/// The condition that [`System::examine`] finds nothing that is broken.
const EXAMINED: &str = "nothing is broken in the examined state";

/// The interval at which limits are checked and progress is reported.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns the names of the properties that stateright checks in a search of a model.
#[doc(hidden)]
pub fn property_names<S: System + 'static>(model: &Arc<Model<S>>) -> Vec<&'static str> {
    Adapter::new(model).properties().iter().map(|condition| condition.name).collect()
}

/// Runs one of stateright's strategies.
pub fn search<S: System + 'static>(
    model: &Arc<Model<S>>,
    strategy: Strategy,
    threads: usize,
    control: &Control,
) -> Outcome<S> {
    let adapter = Adapter::new(model);
    let counters = Arc::clone(&adapter.counters);
    let builder =
        adapter.checker().threads(threads.max(1)).finish_when(HasDiscoveries::AnyFailures);
    match strategy {
        Strategy::Bfs => supervise(builder.spawn_bfs(), &counters, control, model),
        Strategy::Dfs => supervise(builder.spawn_dfs(), &counters, control, model),
    }
}

/// Waits for stateright, reports its progress, and stops it when `control` requests that. Stopping works by making the
/// model return no more actions, which ends the search.
fn supervise<S: System + 'static>(
    mut checker: impl Checker<Adapter<S>>,
    counters: &Counters,
    control: &Control,
    model: &Model<S>,
) -> Outcome<S> {
    let handles = checker.handles();
    while handles.iter().any(|thread| !thread.is_finished()) {
        std::thread::park_timeout(POLL_INTERVAL);
        let progress = &control.progress;
        let (distinct, expanded) =
            (checker.unique_state_count() as u64, counters.sum(|c| &c.expanded));
        progress.distinct.store(distinct, Ordering::Relaxed);
        progress.transitions.store(counters.sum(|c| &c.transitions), Ordering::Relaxed);
        progress.depth.store(checker.max_depth() as u64, Ordering::Relaxed);
        progress.queue.store(distinct.saturating_sub(expanded), Ordering::Relaxed);
        if control.stopped().is_some() {
            counters.stop.store(true, Ordering::Relaxed);
        }
    }
    for handle in handles {
        if let Err(panic) = handle.join() {
            std::panic::resume_unwind(panic);
        }
    }
    // Read the counts first: to reconstruct its counterexamples, stateright executes their steps again, which would
    // count them twice.
    let counts = Counts {
        distinct: checker.unique_state_count() as u64,
        orbit: counters.sum(|c| &c.orbit),
        transitions: counters.sum(|c| &c.transitions),
        hash: counters.sum(|c| &c.hash),
        depth: None,
    };
    model.note_blocked(counters.sum(|c| &c.blocked));
    counters.stop.store(false, Ordering::Relaxed);
    // Stateright panics if it cannot rebuild a path.
    let is_broken =
        model.findings().broken & model.system().ends_search() | model.init().broken != 0;
    let discoveries = (is_broken && model.system().is_symmetric())
        .then(|| checker.discoveries())
        .into_iter()
        .flatten();
    let found =
        discoveries.min_by_key(|(condition, path)| (path.clone().into_vec().len(), *condition));
    let violation = found.map(|(_, path)| {
        let broken = model.examine(path.last_state(), &mut Findings::default());
        let steps = path.into_vec().into_iter();
        let steps = steps.filter_map(|(_, action)| Some(model.step(action?)));
        Path { steps: steps.collect(), broken }
    });
    let complete = control.stopped().is_none() && !is_broken;
    Outcome { counts, violation, complete }
}
