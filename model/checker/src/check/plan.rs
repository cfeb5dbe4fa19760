//! Chooses the search for a task, and turns the results of the [merged search](crate::search::merged) into verdicts.
//!
//! The merged search over-approximates. So it can show that something never happens, but everything that it finds is
//! only a *suspicion*: a violation, or a witness that the verdict depends on. Random runs and a short exact search try to
//! confirm a suspicion, and then a finer key tries to clear it. If one is left, the exact search decides, as far as the
//! limits allow.

use itertools::Itertools as _;
use raft_explore::any_network::SearchError;
use raft_explore::bounded_network::{Counts, stateright};
use raft_explore::control::Phase;
use raft_explore::merged::{Merged, Options as MergedOptions};
use raft_explore::{Findings, System as _};
use raft_support::quantity::count;
use raft_trace::Action;
use raft_view::properties::{Property, PropertySet, Witness};
use raft_view::verdict::Network;
use serde::Serialize;

use super::exploration::{Explored, Look, by_simulation, over_any_network, over_bounded_network};
use super::options::Options;
use super::task::Task;
use crate::cluster::server::Server;
use crate::config::{BoundedConfig, Strategy};
use crate::query::Query;
use crate::search::action_coverage::ActionCoverage;
use crate::search::bounded_cluster::{
    BoundedCluster, ViewedServer, as_action, broken_properties, reached_witnesses,
};
use crate::search::merged::{self, Detail, RaftPartition};
use crate::search::simulation::{Aim, Simulated};

/// The number of random steps after which the search for witnesses ends, if the verdict needs no further one.
const MAX_STEPS_FOR_OPTIONAL_WITNESSES: u64 = 100_000;

/// The number of states after which the merged search takes over, if it checks all that the exact search would.
const EARLY_SWITCH: u64 = 20_000;

/// The exact search that tries to confirm a suspicion expands this many times the states of the one before the switch.
const CONFIRMATION_FACTOR: u64 = 20;

/// The properties that are checked by running a schedule forward from a whole state, which a cell does not have.
const WITH_SCHEDULES: [Property; 3] =
    [Property::Undisturbed, Property::NoCaptiveLeader, Property::TransferEnds];

/// What the merged search contributed to a check. The names of the fields are those of the JSON report.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct MergedReport {
    /// The name of the configuration.
    pub config: String,
    /// The number of states after which the exact search was given up, or `None` if the merged search was demanded.
    pub switched_after: Option<u64>,
    /// Whether the counts of the report are those of cells. If not, the exact search had to decide.
    pub counts_cells: bool,
    /// Whether a suspicion made a finer key necessary.
    pub is_refined: bool,
    /// The properties that apply to these settings, but were checked only in part.
    pub unchecked: Vec<Property>,
    /// The last suspicion, if neither random runs nor the finer key settled it.
    pub suspicion: Option<String>,
}

/// Runs the search that the task selects.
pub(super) fn explore(
    task: &Task<'_>,
    look: &mut Look<'_>,
) -> Result<(Explored, Option<MergedReport>), SearchError> {
    let Task { config, options, control, .. } = task;
    let is_alone = options.scale.is_plain();
    let may_merge = is_alone && obstacle_to_merging(config, options).is_none();
    let mut search = || {
        let explored = match task.strategy() {
            Strategy::Simulation => by_simulation(task, (options.seed, options.threads), None).0,
            Strategy::Level => over_bounded_network(task, None, look),
            Strategy::Bfs => over_bounded_network(task, Some(stateright::Strategy::Bfs), look),
            Strategy::Dfs => over_bounded_network(task, Some(stateright::Strategy::Dfs), look),
            Strategy::Merged | Strategy::Automatic if may_merge => {
                return Merging { task }.explore(look);
            }
            _ => over_any_network(task, u64::MAX, look)?,
        };
        Ok((explored, None))
    };
    // Nothing is cancelled in a checkpointed or distributed search: a checkpoint or another process would treat a
    // state whose evaluation was cancelled as checked.
    if !is_alone || !task.config.recover && task.config.queries.is_empty() {
        return search();
    }
    let (mut explored, merged) = task.cancellation.during(control, search)?;
    explored.complete &= !task.cancellation.has_happened();
    Ok((explored, merged))
}

/// Returns what a check asks for that only the exact search can give, if anything.
pub fn obstacle_to_merging(config: &BoundedConfig, options: &Options<'_>) -> Option<&'static str> {
    let required = config.properties.unwrap_or_default().without(options.skipped);
    [
        (config.recover && !options.skipped.contains(Property::CanRecover), "can-recover"),
        (
            config.recover_on_any_graph && !options.skipped.contains(Property::RecoversOnAnyGraph),
            "recovers-on-any-graph",
        ),
        (config.queries.iter().any(|it| it.liveness.is_some()), "a liveness query"),
        (options.counts_actions, "the counts of actions"),
    ]
    .into_iter()
    .chain(WITH_SCHEDULES.map(|it| (required.contains(it), it.name())))
    .find_map(|(applies, what)| applies.then_some(what))
}

struct Merging<'a> {
    task: &'a Task<'a>,
}

type Cells<'a> = Merged<'a, BoundedCluster, RaftPartition>;

impl Merging<'_> {
    fn explore(
        &self,
        look: &mut Look<'_>,
    ) -> Result<(Explored, Option<MergedReport>), SearchError> {
        let (task, control) = (self.task, self.task.control);
        let mut report =
            MergedReport { config: task.config.name.clone(), ..MergedReport::default() };
        // The witnesses of real runs.
        let mut witnessed = 0;
        if task.strategy() == Strategy::Automatic {
            let loses_nothing = task.config.queries.is_empty() && self.unchecked().is_empty();
            let states = task.options.max_exact_states.min(if loses_nothing {
                EARLY_SWITCH
            } else {
                u64::MAX
            });
            let exact = over_any_network(task, states, look)?;
            if exact.complete
                || exact.findings.broken != 0
                || exact.growing_counter.is_some()
                || control.stopped().is_some()
            {
                return Ok((exact, None));
            }
            // The cells contain these states.
            task.symmetry.forget();
            // Which optional witnesses these states have depends on the threads.
            (report.switched_after, witnessed) =
                (Some(states), exact.findings.witnessed & self.needed());
        }
        let steps = task.options.max_random_steps;
        for attempt in [(Detail::Disks, steps / 5), (Detail::Volatile, steps)] {
            report.is_refined = attempt.0 != Detail::Disks;
            let (explored, suspicion) = self.attempt(attempt, &mut witnessed, look);
            let is_decided = explored.complete || explored.violated;
            report.suspicion = suspicion.or(report.suspicion).filter(|_| !is_decided);
            if is_decided || task.symmetry.asymmetry().is_some() || control.stopped().is_some() {
                let unchecked = self.unchecked().iter().collect();
                return Ok((
                    explored,
                    Some(MergedReport { counts_cells: true, unchecked, ..report }),
                ));
            }
            let states = task.options.max_exact_states.saturating_mul(CONFIRMATION_FACTOR);
            if !report.is_refined && states > 0 {
                let exact = over_any_network(task, states, &mut |_| {})?;
                if exact.violated {
                    return Ok((exact, Some(MergedReport { suspicion: None, ..report })));
                }
            }
        }
        Ok((over_any_network(task, u64::MAX, look)?, Some(report)))
    }

    /// Returns the witnesses that the verdict depends on, as bits.
    fn needed(&self) -> u64 {
        let required =
            self.task.config.properties.unwrap_or_default().without(self.task.options.skipped);
        required.iter().fold(Query::goals(&self.task.config.queries).witnesses(), |all, it| {
            all | it.witness().bit()
        })
    }

    fn unchecked(&self) -> PropertySet {
        let (stability, transfers) =
            (self.task.config.settings.stability, self.task.config.bounds.transfers);
        let applies =
            [stability.pre_vote || stability.check_quorum, stability.check_quorum, transfers > 0];
        let all: PropertySet = WITH_SCHEDULES
            .into_iter()
            .zip(applies)
            .filter_map(|(it, applies)| applies.then_some(it))
            .collect();
        all.without(self.task.options.skipped)
    }

    /// Runs the merged search with one key, and then random runs. Also returns a suspicion that they do not confirm.
    fn attempt(
        &self,
        (detail, max_steps): (Detail, u64),
        witnessed: &mut u64,
        look: &mut Look<'_>,
    ) -> (Explored, Option<String>) {
        let (task, control) = (self.task, self.task.control);
        let Options { threads, symmetry, .. } = task.options;
        control.progress.enter(if detail == Detail::Disks {
            Phase::Cells
        } else {
            Phase::FinerCells
        });
        let system = task.system(Network::Any, task.protocol()).without_futures().watching_growth();
        let partition = RaftPartition::new(&system, detail);
        let cells =
            merged::search(&system, &partition, MergedOptions { threads, symmetry }, control, None);
        let outcome = &cells.outcome;
        let counts = Counts {
            distinct: outcome.cells,
            orbit: outcome.unfolded,
            transitions: outcome.transitions,
            ..Counts::default()
        };
        let of_cells = Explored {
            counts,
            local_transitions: outcome.local_transitions,
            ..Explored::nothing(Network::Any)
        };
        let is_stopped = !outcome.complete && outcome.findings.broken == 0 && !system.is_endless();
        if is_stopped || !task.symmetry.holds(control) {
            return (of_cells, None);
        }
        let unchecked = self.unchecked().iter().fold(0, |all, it| all | it.witness().bit());
        // The cells do not tell whether all servers apply a command at once.
        let everywhere = Witness::AppliedEverywhere.bit();
        let possible = (outcome.findings.witnessed & !everywhere
            | (u64::from(task.config.bounds.proposals > 0) * everywhere))
            & !unchecked;
        // An action that takes no effect in any cell takes none in a run.
        let idle =
            if outcome.complete { self.idle_actions(&transitions(&cells, false)) } else { 0 };
        let is_enough = |seen: &Simulated| {
            let wanted = if seen.steps < MAX_STEPS_FOR_OPTIONAL_WITNESSES {
                possible
            } else {
                possible & self.needed() & !*witnessed
            };
            outcome.complete
                && wanted & !seen.findings.witnessed == 0
                && self.idle_actions(&seen.effective_steps()) <= idle
        };
        // One thread makes the witnesses reproducible. Any run will do for a violation.
        let (aim, threads) =
            (Aim { max_steps, is_enough: &is_enough }, if outcome.complete { 1 } else { threads });
        let (real, seen) = by_simulation(task, (0, threads), Some(aim));
        *witnessed |= real.findings.witnessed & !unchecked;
        let findings = Findings { broken: real.findings.broken, witnessed: *witnessed };
        let mut explored = Explored {
            findings,
            violated: real.violated,
            run: real.run,
            other_runs: real.other_runs,
            ..of_cells
        };
        if explored.violated {
            return (explored, None);
        }
        let missing = possible & self.needed() & !*witnessed;
        if let Some(counter) = system.growing_counter() {
            return (explored, Some(format!("{counter} may grow without bound")));
        } else if !outcome.complete {
            return (explored, Some(self.describe_alarm(&cells, &partition)));
        } else if missing != 0 || self.idle_actions(&seen.effective_steps()) > idle {
            return (explored, Some(describe_missing(missing)));
        }
        look(&mut transitions(&cells, task.options.mutant.is_some()).into_iter());
        explored.complete = true;
        (explored, None)
    }

    /// Returns how many kinds of actions must take effect, but do not in these steps.
    fn idle_actions(&self, transitions: &[(&Server, Action)]) -> usize {
        let (config, protocol) = (&self.task.config, &*self.task.protocol());
        let coverage = ActionCoverage { config, network: Network::Any, protocol, transitions };
        if self.task.reports_idle_actions() { coverage.idle_actions().len() } else { 0 }
    }

    fn describe_alarm(&self, cells: &Cells<'_>, partition: &RaftPartition) -> String {
        let (broken, goals) =
            (cells.outcome.findings.broken, Query::goals(&self.task.config.queries));
        let queries = self
            .task
            .config
            .queries
            .iter()
            .filter(|it| goals.bit(&it.goal) & broken != 0)
            .map(|it| format!("`{}`", it.text));
        let names = broken_properties(broken)
            .iter()
            .map(|it| it.name().to_owned())
            .chain(queries)
            .join(" and ");
        let disks =
            cells.outcome.alarms.iter().map(|it| partition.describe(it)).min().unwrap_or_default();
        format!("{names} may be violated when the disks are {disks}")
    }
}

fn describe_missing(witnesses: u64) -> String {
    let names = reached_witnesses(witnesses).iter().map(Witness::name).join(", ");
    let what = match witnesses {
        0 => "an action that the bounds ask for".to_owned(),
        _ if names.is_empty() => "a premise or a reachability query".to_owned(),
        _ => format!("the witness {names}"),
    };
    format!("no property is violated, but no run was found for {what}, which may be unreachable")
}

/// Returns the local transitions of the cells. Most are deliveries, which matter only to a mutant or to a read.
fn transitions<'a>(cells: &'a Cells<'_>, with_all_deliveries: bool) -> Vec<(&'a Server, Action)> {
    let mut all = Vec::new();
    let gets_messages =
        |it: &ViewedServer| with_all_deliveries || it.server.pending_reads().next().is_some();
    cells.for_each_input(gets_messages, |it, input| {
        all.push((&it.server, as_action(it.server.id, &input)));
    });
    all
}

impl MergedReport {
    /// Explains in whole sentences which search gave the verdict, and what it left out.
    pub fn sentences(&self) -> Vec<String> {
        let switch = self.switched_after.map(|it| {
            format!("After {} states of the exact search, the merged search took over. ", count(it))
        });
        let how = if self.counts_cells {
            "The table counts the cells of the merged search: sets of states that agree on the disks."
        } else {
            "The merged search could not decide, so the table counts the states of the exact search."
        };
        let refined = if self.is_refined && self.counts_cells {
            " A suspicion made it split the cells further."
        } else {
            ""
        };
        let unchecked = self.unchecked.iter().map(|it| it.name()).join(", ");
        let unchecked = (!unchecked.is_empty()).then(|| {
            format!("Not checked in every state: {unchecked}. They need whole states, which --strategy exact has.")
        });
        let suspicion = self
            .suspicion
            .as_ref()
            .map(|it| format!("A suspicion of the merged search, which no run confirms: {it}."));
        [format!("{}{how}{refined}", switch.unwrap_or_default())]
            .into_iter()
            .chain(unchecked)
            .chain(suspicion)
            .collect()
    }
}
