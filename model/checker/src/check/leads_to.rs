//! The search for a run in which the faults go on after the trigger of a liveness property.
//!
//! The main search ends the faults in each state that triggers one. That decides `eventually P`. But `P leads to Q`
//! also fails if further faults make P false before Q is true, and to see that takes a memory of what is pending. The
//! reductions for any network have no place for it, so this search is over the bounded network.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_explore::bounded_network::monitored::{Monitor, SeenStep};
use raft_explore::control::Control;
use raft_trace::{Action, ClusterTrace, Settings};
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;
use raft_view::verdict::Network;

use super::exploration::Explored;
use super::task::{Options, Task};
use crate::cluster::Cluster;
use crate::query::Query;
use crate::query::formula::{Domain, Liveness};
use crate::query::goals::Goals;
use crate::query::liveness::{Future, Pending};
use crate::query::run_states::RunStates;
use crate::search;
use crate::search::bounded_cluster::{BoundedCluster, actions, model_of};

/// Adds what the main search cannot see of the liveness properties: the states within the script, and later faults.
pub(super) fn complete(
    task: &Task<'_>,
    options: Options,
    control: &Control,
    explored: &mut Explored,
) {
    let (settings, protocol) = (&task.config.settings, task.protocol());
    for query in task.queries.iter().filter(|it| it.liveness.is_some()) {
        let actions = actions(task.config, &*protocol, Vec::new());
        let script = ClusterTrace { settings: settings.clone(), about: String::new(), actions };
        let mut run = query.first_evidence(&script, &*protocol).map(|_| script.actions.clone());
        if run.is_none() && explored.complete && !explored.violated && needs_search(query) {
            (run, explored.complete) =
                search(task, query, &script.actions, options.threads, control);
        }
        explored.violated |= run.is_some();
        explored.other_runs.extend(run);
    }
}

pub(super) fn needs_search(query: &Query) -> bool {
    // An index or a term can leave its range while it is pending.
    let may_lapse = |it: &Liveness| it.variables.iter().any(|it| it.domain != Domain::Servers);
    query.liveness.as_ref().is_some_and(|it| it.trigger.is_some() || may_lapse(it))
}

/// Returns a counterexample, and whether every state was visited.
fn search(
    task: &Task<'_>,
    query: &Query,
    script: &[Action],
    threads: usize,
    control: &Control,
) -> (Option<Vec<Action>>, bool) {
    let Some(liveness) = query.liveness.clone() else { return (None, true) };
    let (settings, protocol) = (task.config.settings.clone(), task.protocol());
    let start = Cluster::boot(&settings, &*protocol);
    let pending = RunStates::of(start, &settings, &*protocol, script).pending(&liveness);
    // The servers that are pending are not renamed with a state.
    let symmetry = liveness.variables.iter().all(|it| it.domain != Domain::Servers);
    let mut alone = task.clone();
    (alone.queries, alone.skipped) = (std::slice::from_ref(query), PropertySet::all());
    // It has to record the reads of the script, as it does if there are goals.
    let goals = Goals::new(Vec::new(), vec![query.goal.clone()]);
    let system = alone.system_with_goals(Network::Bounded, task.protocol(), goals);
    let monitor = PendingMonitor { liveness, settings, protocol, known: Mutex::default() };
    let memory = monitor.known().number(pending);
    let model = Arc::new(model_of(system, symmetry));
    let outcome = search::with_monitor(model, (Arc::new(monitor), memory), threads, control);
    let run = outcome.violation.map(|steps| actions(task.config, &*task.protocol(), steps));
    (run, outcome.complete)
}

/// Its memory is the number of a set of pending values.
struct PendingMonitor {
    liveness: Liveness,
    settings: Settings,
    protocol: SharedProtocol,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    sets: Vec<Pending>,
    numbers: HashMap<Pending, u64>,
    /// The memory after a step, by the memory before it and the servers and history after it.
    steps: HashMap<(u64, u64), Option<u64>>,
}

impl Known {
    fn number(&mut self, pending: Pending) -> u64 {
        *self.numbers.entry(pending).or_insert_with_key(|pending| {
            self.sets.push(pending.clone());
            self.sets.len() as u64 - 1
        })
    }
}

impl PendingMonitor {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Monitor<BoundedCluster> for PendingMonitor {
    fn step(
        &self,
        memory: u64,
        SeenStep { before, after, .. }: SeenStep<'_, BoundedCluster>,
    ) -> Option<u64> {
        let step = (memory, after.tuple());
        if before.tuple() == step.1 {
            return Some(memory);
        }
        if let Some(next) = self.known().steps.get(&step) {
            return *next;
        }
        let mut pending = self.known().sets[usize::try_from(memory).ok()?].clone();
        let (servers, history) = (after.servers(), after.history());
        self.liveness.enter(&mut pending, &servers, history);
        let future = Future { settings: &self.settings, protocol: &*self.protocol };
        let stalls = self.liveness.unanswered(future, pending.clone(), &servers, history).is_some();
        let mut known = self.known();
        let next = (!stalls).then(|| known.number(pending));
        known.steps.insert(step, next);
        next
    }
}
