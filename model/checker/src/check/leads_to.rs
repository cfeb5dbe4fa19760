//! Completes the check of liveness queries, by searching for runs in which faults continue after the trigger.
//!
//! In each state that triggers a liveness query, the main search stops all faults and checks that the response follows.
//! That decides `eventually P`. But `P leads to Q` also fails if further faults make P false before Q becomes true. To
//! detect that, a second search keeps the pending obligations of one query as a history variable. It has the network and
//! the bounds of the main search.

use raft_trace::ClusterTrace;
use raft_view::properties::PropertySet;

use super::exploration::Explored;
use super::plan::explore;
use super::task::Task;
use crate::query::Query;
use crate::query::formula::{Domain, Liveness};
use crate::search::run_translation::actions;

/// Checks the two cases of liveness that the main search misses: states within the script, and faults after the
/// trigger.
pub(super) fn complete(task: &Task<'_>, explored: &mut Explored) {
    for (query, liveness) in
        task.config.queries.iter().filter_map(|it| Some((it, it.liveness.as_ref()?)))
    {
        let actions = actions(&task.config, &*task.protocol(), Vec::new());
        let script =
            ClusterTrace { settings: task.config.settings.clone(), about: String::new(), actions };
        if task.cancellation.during(task.control, || task.first_evidence(query, &script)).is_some()
        {
            explored.violated = true;
            explored.other_runs.push(script.actions);
        } else if explored.complete && !explored.violated && may_lapse(liveness) {
            let found = search(task, (query, liveness));
            (explored.complete, explored.violated) = (found.complete, found.violated);
            explored.growing_counter = found.growing_counter;
            explored.other_runs.extend(found.run.map(|it| it.actions));
        }
        explored.complete &= !task.cancellation.has_happened();
    }
}

/// Returns whether faults can lead to a state in which an obligation is pending, but which does not trigger it.
fn may_lapse(liveness: &Liveness) -> bool {
    // An index or a term can leave the range of its variable.
    liveness.trigger.is_some() || liveness.variables.iter().any(|it| it.domain != Domain::Servers)
}

fn search(task: &Task<'_>, (query, liveness): (&Query, &Liveness)) -> Explored {
    let mut alone = task.with_queries(vec![query.clone()]);
    (alone.options.skipped, alone.tracks_pending) = (PropertySet::all(), true);
    // Symmetry reduction would rename the servers of a state, but not the servers in the pending obligations.
    alone.options.symmetry &= liveness.variables.iter().all(|it| it.domain != Domain::Servers);
    let explored = explore(&alone, &mut |_| {});
    explored.expect("without other processes and checkpoints nothing fails").0
}
