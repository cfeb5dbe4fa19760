//! Completes the check of liveness queries, by searching for runs in which faults continue after the trigger.
//!
//! In each state that triggers a liveness query, the main search stops all faults and checks that the response follows.
//! That decides `eventually P`. But `P leads to Q` also fails if further faults make P false before Q becomes true. To
//! detect that, a search must remember which obligations are pending. The reductions for any network cannot carry such
//! a memory, so this search uses the bounded network.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_explore::bounded_network::monitored::{Monitor, Order, SeenStep};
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
use crate::search::bounded_cluster::{BoundedCluster, model_of};
use crate::search::fair_graphs::FairGraphs;
use crate::search::run_translation::actions;

/// Checks the two cases of liveness that the main search misses: states within the script, and faults after the
/// trigger.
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
        let mut run = task.first_evidence(query, &script).map(|_| script.actions.clone());
        if run.is_none() && explored.complete && !explored.violated && needs_search(query) {
            let search = || search(task, query, &script.actions, options, control);
            (run, explored.complete) = task.cancellation.during(control, search);
            explored.complete &= !task.cancellation.has_happened();
        }
        explored.violated |= run.is_some();
        explored.other_runs.extend(run);
    }
}

/// Returns whether faults after the trigger can violate the query in a way that the main search misses.
pub(super) fn needs_search(query: &Query) -> bool {
    // An index or a term can leave the range of its variable while its obligation is pending.
    let may_lapse = |it: &Liveness| it.variables.iter().any(|it| it.domain != Domain::Servers);
    query.liveness.as_ref().is_some_and(|it| it.trigger.is_some() || may_lapse(it))
}

/// Returns a counterexample if there is one, and whether every state was visited.
fn search(
    task: &Task<'_>,
    query: &Query,
    script: &[Action],
    Options { threads, symmetry, .. }: Options,
    control: &Control,
) -> (Option<Vec<Action>>, bool) {
    let Some(liveness) = query.liveness.clone() else { return (None, true) };
    let (settings, protocol) = (task.config.settings.clone(), task.protocol());
    let start = Cluster::boot(&settings, &*protocol);
    let pending = RunStates::of(start, &settings, &*protocol, script).pending(&liveness);
    // Symmetry reduction would rename the servers of a state, but not the servers in the pending obligations.
    let symmetry = symmetry && liveness.variables.iter().all(|it| it.domain != Domain::Servers);
    let mut alone = task.clone();
    (alone.queries, alone.skipped) = (std::slice::from_ref(query), PropertySet::all());
    // The system must record the reads of the script, and it does so only if it has a goal.
    let goals = Goals::new(Vec::new(), vec![query.goal.clone()]);
    let system = alone.system_with_goals(Network::Bounded, task.protocol(), goals);
    let (graphs, every_run) = (Arc::clone(&task.graphs), task.fairness.every_run);
    let monitor =
        PendingMonitor { liveness, settings, protocol, graphs, every_run, known: Mutex::default() };
    let memory = monitor.known().number(pending);
    let model = Arc::new(model_of(system, symmetry));
    let order = Order::DepthFirst { threads };
    let outcome = search::with_monitor(model, (Arc::new(monitor), memory), order, control);
    let run = outcome.violation.map(|steps| actions(task.config, &*task.protocol(), steps));
    (run, outcome.complete)
}

/// A monitor that tracks the pending obligations of a liveness query. Its memory is an index into `Known::sets`.
struct PendingMonitor {
    liveness: Liveness,
    settings: Settings,
    protocol: SharedProtocol,
    graphs: Arc<FairGraphs>,
    every_run: bool,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    sets: Vec<Pending>,
    numbers: HashMap<Pending, u64>,
    /// A cache of the memory after a step, keyed by the memory before it and the fingerprint of the servers and history
    /// after it.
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
        let (runs, every_run) = (self.graphs.of(&self.liveness), self.every_run);
        let future =
            Future { settings: &self.settings, protocol: &*self.protocol, runs, every_run };
        let stalls = self.liveness.judge(future, &pending, &servers, history).is_err();
        let mut known = self.known();
        let next = (!stalls).then(|| known.number(pending));
        known.steps.insert(step, next);
        next
    }
}
