//! Chooses the searches for a task. Each stage either decides, or leaves the task to the next one.

use raft_explore::any_network::SearchError;
use raft_explore::bounded_network::stateright;

use super::cell_report::CellReport;
use super::cell_searches::{CellSearches, need_for_whole_states, unchecked_in_cells};
use super::exploration::{Explored, Look, by_simulation, over_any_network, over_bounded_network};
use super::task::Task;
use crate::config::Strategy;
use crate::query::Query;
use crate::query::footprint::Aspect;

/// The exact search gets this many states first. It gives a small check its exact counts and its shortest counterexample.
const SMALL: u64 = 20_000;

/// By the number of servers above three: how many times as long a state of the exact search takes, roughly.
const COST_OF_STATE: [u64; 3] = [1, 4, 40];

#[derive(Clone, Copy)]
enum Stage {
    /// The exact search, up to this many states.
    Exact(u64),
    /// A few random runs, which find an easy violation sooner than any long search.
    RandomRuns,
    /// The layered search, and then random runs to its witnesses or its alarm.
    Layered { all_guesses: bool },
}

/// Returns the stages over any network, in the order in which they run.
fn stages(task: &Task<'_>) -> Vec<Stage> {
    let (Task { config, options, .. }, strategy) = (task, task.strategy());
    let may_approximate =
        options.scale.is_plain() && need_for_whole_states(config, options).is_none();
    let layers = may_approximate && config.obstacle_to_layers().is_none();
    let layered = [true, false].map(|all_guesses| Stage::Layered { all_guesses });
    let sees_guesses = Query::footprint(&config.queries).sees(Aspect::Guesses);
    if config.needs_layers() {
        let layered = layered.into_iter().skip(sees_guesses.into()).filter(|_| layers);
        return [Stage::RandomRuns].into_iter().chain(layered).collect();
    }
    if !may_approximate || strategy == Strategy::Exact {
        return vec![Stage::Exact(u64::MAX)];
    }
    let cost = COST_OF_STATE
        [usize::try_from(config.settings.servers.saturating_sub(3)).unwrap_or_default()];
    let (small, states) = (SMALL / cost, options.max_exact_states.div_ceil(cost));
    let is_automatic = strategy == Strategy::Automatic;
    // The exact search does not finish five servers in two terms, unless a script has done most of the work.
    let is_large = config.settings.servers >= 5 && config.bounds.max_term >= 2;
    let begins_exact = is_automatic && !(is_large && config.script.is_empty());
    // The exact search gets more time if it checks more, or if a query may raise a false alarm.
    let knows_more = !config.queries.is_empty() || !unchecked_in_cells(task).is_empty();
    let all = [
        (begins_exact, Stage::Exact(states.min(small))),
        (is_automatic, Stage::RandomRuns),
        (layers && begins_exact && knows_more && states > small, Stage::Exact(states)),
        (layers && !sees_guesses, layered[0]),
        (layers, layered[1]),
        (true, Stage::Exact(u64::MAX)),
    ];
    all.into_iter().filter_map(|(applies, stage)| applies.then_some(stage)).collect()
}

/// Runs the stages until one decides, or the check is stopped.
fn run_stages(
    task: &Task<'_>,
    look: &mut Look<'_>,
) -> Result<(Explored, Option<CellReport>), SearchError> {
    let (mut searches, mut explored) = (CellSearches::new(task), Explored::nothing(task.network()));
    for stage in stages(task) {
        explored = match stage {
            Stage::Exact(states) => {
                searches.after_exact(over_any_network(task, states, look)?, states)
            }
            Stage::RandomRuns => searches.few_random_runs(),
            Stage::Layered { all_guesses: false } if !searches.may_gain_from_guesses() => continue,
            Stage::Layered { all_guesses } => searches.layered(all_guesses, look),
        };
        let is_decided = explored.complete || explored.violated || explored.findings.broken != 0;
        let cannot_decide = explored.is_asymmetric
            || explored.growing_counter.is_some()
            || task.symmetry.asymmetry().is_some();
        if is_decided || cannot_decide || task.control.stopped().is_some() {
            break;
        }
        // The next stage takes these steps again.
        task.symmetry.forget();
    }
    let report = searches.into_report(&explored);
    Ok((explored, report))
}

/// Runs the search that the task selects.
pub(super) fn explore(
    task: &Task<'_>,
    look: &mut Look<'_>,
) -> Result<(Explored, Option<CellReport>), SearchError> {
    let Task { config, options, control, .. } = task;
    let mut search = || {
        let explored = match task.strategy() {
            Strategy::Simulation => by_simulation(task, (options.seed, options.threads), None).0,
            _ if config.needs_layers() => return run_stages(task, look),
            Strategy::Level => over_bounded_network(task, None, look),
            Strategy::Bfs => over_bounded_network(task, Some(stateright::Strategy::Bfs), look),
            Strategy::Dfs => over_bounded_network(task, Some(stateright::Strategy::Dfs), look),
            Strategy::Exact | Strategy::Layered | Strategy::Automatic => {
                return run_stages(task, look);
            }
        };
        Ok((explored, None))
    };
    // Nothing is cancelled in a checkpointed or distributed search: a checkpoint or another process would treat a
    // state whose evaluation was cancelled as checked.
    if !options.scale.is_plain() || !config.recover && config.queries.is_empty() {
        return search();
    }
    let (mut explored, cells) = task.cancellation.during(control, search)?;
    explored.complete &= !task.cancellation.has_happened();
    Ok((explored, cells))
}
