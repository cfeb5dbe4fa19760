//! Stateright's search over the product of a model and a [`Monitor`], which sees whole states and every
//! step.
//!
//! A [`System`] sees one server's step at a time, which makes caching and reductions sound. A monitor sees more, so it
//! must be called for every transition. Build the model without symmetry reduction, unless the monitor treats all
//! servers alike.

use std::collections::HashSet;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::JoinHandle;

use stateright::{Checker, HasDiscoveries, Model as _, Property};

use super::stateright::POLL_INTERVAL;
use super::{Action, Model, Next, State};
use crate::concurrent_map::ConcurrentMap;
use crate::control::Control;
use crate::hash::mix;
use crate::lock::lock;
use crate::monitor::{Judged, Monitored};
use crate::system::{Findings, RunStep, System};
use crate::transition_cache::Label;

/// A property of states or of runs, which may depend on the messages in flight.
pub trait Monitor<S: System>: Send + Sync {
    /// Returns whether a state satisfies the property. It is called once for each state.
    fn admits(&self, _state: Seen<'_, S>) -> bool {
        true
    }

    /// Judges a step. It is also called for steps that change nothing.
    fn step(&self, memory: u32, _step: SeenStep<'_, S>) -> Judged {
        Judged::Taken(memory)
    }
}

/// A state, as a monitor sees it.
pub struct Seen<'a, S: System> {
    model: &'a Model<S>,
    state: &'a State,
}

/// A step, as a monitor sees it.
pub struct SeenStep<'a, S: System> {
    /// The state before it.
    pub before: Seen<'a, S>,
    /// The state after it.
    pub after: Seen<'a, S>,
    action: Action,
}

impl<'a, S: System> Seen<'a, S> {
    /// Returns the servers.
    pub fn servers(&self) -> Vec<&'a S::Server> {
        self.model.server_ids(self.state).iter().map(|id| self.model.cache.server(*id)).collect()
    }

    /// Returns the messages in flight, with one element per copy.
    pub fn in_flight(&self) -> Vec<&'a S::Message> {
        self.state.network.messages().iter().map(|id| self.model.cache.message(*id)).collect()
    }

    /// Returns the history.
    pub fn history(&self) -> &'a S::History {
        self.model.cache.history(self.state.history)
    }

    /// Returns a fingerprint of the servers and the history, which is valid within one search.
    pub fn tuple(&self) -> u64 {
        self.state.tuple_key()
    }
}

impl<S: System> SeenStep<'_, S> {
    /// Returns the action of this step.
    pub fn action(&self) -> RunStep<S> {
        self.before.model.step(self.action)
    }
}

/// The order in which a search visits the states.
#[derive(Clone, Copy, Debug)]
pub enum Order {
    /// Depth first, which needs the least memory.
    DepthFirst {
        /// The number of threads.
        threads: usize,
    },
    /// Breadth first on one thread: with several, stateright does not keep to the levels. A violation has a shortest
    /// run.
    Level,
}

/// A run as a linked list: its last action, and the run before that action. Runs share their prefixes.
struct Trail {
    action: Action,
    before: Option<Arc<Trail>>,
}

#[derive(Clone)]
struct Node {
    state: State,
    /// The monitor's memory, or `None` if the monitor rejected the step to this node.
    memory: Option<u32>,
    /// The run that led here. It is not part of the node's identity.
    trail: Option<Arc<Trail>>,
}

impl Hash for Node {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.state, self.memory).hash(hasher);
    }
}

impl PartialEq for Node {
    fn eq(&self, other: &Node) -> bool {
        (&self.state, self.memory) == (&other.state, other.memory)
    }
}

/// The product of a model and a monitor.
struct Product<S: System> {
    model: Arc<Model<S>>,
    monitor: Arc<dyn Monitor<S>>,
    memory: u32,
    is_stopped: AtomicBool,
    violation: OnceLock<Option<Arc<Trail>>>,
    /// The local transitions that are the last step of one of the `trails`.
    covered: ConcurrentMap,
    trails: Mutex<Vec<Arc<Trail>>>,
}

impl<S: System> Product<S> {
    fn seen<'a>(&'a self, state: &'a State) -> Seen<'a, S> {
        Seen { model: &self.model, state }
    }

    /// Returns the id of the local transition that an action causes, if a server can take it.
    fn local_transition(&self, state: &State, action: Action) -> Option<u32> {
        let (place, label) = match action {
            Action::Act { server, label, .. } => (usize::from(server), label),
            Action::Deliver(message) => {
                (self.model.cache.receiver(message), Label::receive(message))
            }
            Action::Drop(_) | Action::Duplicate(_) => return None,
        };
        let (number, transition) = self.model.cache.transition(state.servers[place], label);
        transition.map(|_| number)
    }

    fn holds(&self, node: &Node) -> bool {
        let mut findings = Findings::default();
        let holds = node.memory.is_some()
            && self.model.examine(&node.state, &mut findings) == 0
            && self.monitor.admits(self.seen(&node.state));
        self.model.note(findings);
        if !holds {
            self.violation.get_or_init(|| node.trail.clone());
            self.is_stopped.store(true, Relaxed);
        }
        holds
    }

    /// Returns the runs in `trails`, except runs that are a prefix of another.
    fn covering_runs(&self) -> Vec<Arc<Trail>> {
        let trails = lock(&self.trails);
        let beginnings: HashSet<_> =
            trails.iter().flat_map(|it| backwards(it.before.as_ref())).map(Arc::as_ptr).collect();
        let longest = trails.iter().filter(|it| !beginnings.contains(&Arc::as_ptr(it)));
        longest.cloned().collect()
    }
}

fn run<S: System>(model: &Model<S>, last: Option<&Arc<Trail>>) -> Vec<RunStep<S>> {
    let mut steps: Vec<_> = backwards(last).map(|it| model.step(it.action)).collect();
    steps.reverse();
    steps
}

fn backwards(last: Option<&Arc<Trail>>) -> impl Iterator<Item = &Arc<Trail>> {
    std::iter::successors(last, |it| it.before.as_ref())
}

impl<S: System + 'static> stateright::Model for Product<S> {
    type State = Node;
    type Action = Action;

    fn init_states(&self) -> Vec<Node> {
        vec![Node { state: self.model.init(), memory: Some(self.memory), trail: None }]
    }

    fn actions(&self, node: &Node, actions: &mut Vec<Action>) {
        if !self.is_stopped.load(Relaxed) {
            self.model.enabled(&node.state, actions);
        }
    }

    fn next_state(&self, node: &Node, action: Action) -> Option<Node> {
        let local = self.local_transition(&node.state, action);
        let (state, findings, is_idle) = match self.model.next(&node.state, action) {
            Next::State(state, findings) => (state, findings, false),
            Next::Idle if local.is_some() => (node.state.clone(), Findings::default(), true),
            Next::Idle | Next::Blocked => return None,
        };
        let step = SeenStep { before: self.seen(&node.state), after: self.seen(&state), action };
        let memory = match self.monitor.step(node.memory?, step) {
            Judged::Taken(memory) => (findings.broken == 0).then_some(memory),
            Judged::Forbidden => return None,
            Judged::Violation => None,
        };
        self.model.note(findings);
        let trail = Arc::new(Trail { action, before: node.trail.clone() });
        if let Some(number) = local.filter(|_| !is_idle) {
            self.covered.get_or_insert(mix(u64::from(number)), || {
                lock(&self.trails).push(Arc::clone(&trail));
                0
            });
        }
        Some(Node { state, memory, trail: Some(trail) })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("the monitor and the system agree to the run", Product::holds)]
    }
}

/// Visits every reachable pair of a model state and a monitor memory. The monitor is passed with its initial memory.
pub fn search<S: System + 'static>(
    model: Arc<Model<S>>,
    (monitor, memory): (Arc<dyn Monitor<S>>, u32),
    order: Order,
    control: &Control,
) -> Monitored<S> {
    let (is_stopped, violation, trails) = Default::default();
    let covered = ConcurrentMap::new();
    let product = Product { model, monitor, memory, is_stopped, violation, covered, trails };
    let builder = product.checker().finish_when(HasDiscoveries::AnyFailures);
    match order {
        Order::DepthFirst { threads } => {
            supervise(builder.threads(threads.max(1)).spawn_dfs(), control)
        }
        Order::Level => supervise(builder.threads(1).spawn_bfs(), control),
    }
}

/// Waits for stateright, reports its progress, and stops it when `control` requests that.
fn supervise<S: System + 'static>(
    mut checker: impl Checker<Product<S>>,
    control: &Control,
) -> Monitored<S> {
    let (handles, mut is_finished) = (checker.handles(), false);
    while !is_finished {
        std::thread::park_timeout(POLL_INTERVAL);
        // This is read before the counts, so the last counts are final.
        is_finished = handles.iter().all(JoinHandle::is_finished);
        control.progress.distinct.store(checker.unique_state_count() as u64, Relaxed);
        control.progress.transitions.store(checker.state_count() as u64, Relaxed);
        if control.stopped().is_some() && !is_finished {
            checker.model().is_stopped.store(true, Relaxed);
        }
    }
    for handle in handles {
        handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    }
    let product = checker.model();
    let (model, runs) = (Arc::clone(&product.model), product.covering_runs());
    Monitored {
        violation: product.violation.get().map(|last| run(&model, last.as_ref())),
        complete: !product.is_stopped.load(Relaxed),
        findings: model.findings(),
        covering_runs: Box::new(move |show| _ = runs.iter().all(|it| show(run(&model, Some(it))))),
    }
}
