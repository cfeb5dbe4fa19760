//! Turns the results of the [layered](crate::search::layered) and the [merged](crate::search::merged) search into verdicts.
//!
//! Both over-approximate. So they can show that something never happens, but everything that they find is only a
//! *suspicion*: a violation, or a witness that the verdict depends on. Random runs have to confirm it.

use itertools::Itertools as _;
use raft_explore::bounded_network::Counts;
use raft_explore::control::Phase;
use raft_explore::merged::{Merged, Options as MergedOptions};
use raft_explore::{Findings, System as _};
use raft_trace::Action;
use raft_view::properties::{Property, PropertySet, Witness};
use raft_view::verdict::Network;

use super::cell_report::CellReport;
use super::exploration::{Explored, Look, by_simulation};
use super::options::Options;
use super::task::Task;
use crate::cluster::server::Server;
use crate::config::BoundedConfig;
use crate::query::Query;
use crate::search::action_coverage::ActionCoverage;
use crate::search::bounded_cluster::{
    BoundedCluster, ViewedServer, as_action, broken_properties, reached_witnesses,
};
use crate::search::layered::{self, Alarm};
use crate::search::merged::{self, Detail, RaftPartition};
use crate::search::simulation::{Aim, Simulated};

/// The most random steps that look for an easy violation, and for the witnesses that the verdict does not depend on.
const FEW_STEPS: u64 = 100_000;

/// Returns whether random runs have gone on for long enough without a new witness.
fn are_exhausted(runs: &Simulated) -> bool {
    runs.steps >= (3 * runs.steps_at_witness).clamp(FEW_STEPS / 5, FEW_STEPS)
}

/// A random step takes about as long as this many steps of single servers in a search of cells.
const COST_OF_RANDOM_STEP: u64 = 10;

/// The properties that are checked by running a schedule forward from a whole state, which a cell does not have.
const WITH_SCHEDULES: [Property; 3] =
    [Property::Undisturbed, Property::NoCaptiveLeader, Property::TransferEnds];

/// Returns what a check asks for that only the exact search can give, if anything.
pub fn obstacle_to_cells(config: &BoundedConfig, options: &Options<'_>) -> Option<&'static str> {
    let mut skipped = options.skipped;
    skipped.extend(config.settings.except);
    let required = config.properties.unwrap_or_default().without(skipped);
    [
        (config.recover && !skipped.contains(Property::CanRecover), "can-recover"),
        (
            config.recover_on_any_graph && !skipped.contains(Property::RecoversOnAnyGraph),
            "recovers-on-any-graph",
        ),
        (config.queries.iter().any(|it| it.liveness.is_some()), "a liveness query"),
        (options.counts_actions, "the counts of actions"),
    ]
    .into_iter()
    .chain(WITH_SCHEDULES.map(|it| (required.contains(it), it.name())))
    .find_map(|(applies, what)| applies.then_some(what))
}

/// Returns the properties that apply to the task, but that cells cannot check.
pub(super) fn unchecked_in_cells(Task { config, options, .. }: &Task<'_>) -> PropertySet {
    let stability = config.settings.stability;
    let applies = [
        stability.pre_vote || stability.check_quorum,
        stability.check_quorum,
        config.bounds.transfers > 0,
    ];
    let all =
        WITH_SCHEDULES.into_iter().zip(applies).filter_map(|(it, applies)| applies.then_some(it));
    all.collect::<PropertySet>().without(options.skipped)
}

/// A search of cells.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cells {
    Layered { all_guesses: bool },
    Merged(Detail),
}

/// The result of a search of cells that was not stopped.
struct Approximation<'t> {
    /// The properties and invariants that may be violated, as bits, and the reason why nothing is proved.
    alarm: Option<(u64, String)>,
    /// The witnesses that a run may reach.
    possible: u64,
    /// The local transitions of the cells, if the search keeps them. An action without effect in these has none in a run.
    transitions: Option<Vec<(&'t Server, Action)>>,
}

/// The searches of one task, and what they have learned so far.
pub(super) struct CellSearches<'a> {
    task: &'a Task<'a>,
    /// The witnesses of real runs.
    witnessed: u64,
    /// The random runs before the first search of cells. They often have all witnesses already.
    first_runs: Option<(Explored, Simulated)>,
    /// The number of simulations so far. It is the seed of the next one that looks for a violation.
    simulations: u64,
    report: CellReport,
    has_searched: bool,
    /// Whether the last search has raised an alarm with guesses that took every value.
    may_blame_guesses: bool,
}

impl<'a> CellSearches<'a> {
    pub(super) fn new(task: &'a Task<'a>) -> Self {
        let report = CellReport { config: task.config.name.clone(), ..CellReport::default() };
        CellSearches {
            task,
            witnessed: 0,
            first_runs: None,
            simulations: 0,
            report,
            has_searched: false,
            may_blame_guesses: false,
        }
    }

    /// Notes the result of an exact search of at most this many states, and returns it.
    pub(super) fn after_exact(&mut self, exact: Explored, states: u64) -> Explored {
        self.report.counts_cells = false;
        if !self.has_searched {
            self.report.switched_after = Some(states);
            // Which optional witnesses these states have depends on the threads.
            self.witnessed |= exact.findings.witnessed & self.needed();
        }
        exact
    }

    /// Looks for a violation in a few random runs. One thread makes them reproducible.
    pub(super) fn few_random_runs(&mut self) -> Explored {
        let max_steps = FEW_STEPS.min(self.task.options.max_random_steps);
        let runs = by_simulation(
            self.task,
            (0, 1),
            Some(Aim { max_steps, has_alarm: false, is_enough: &are_exhausted }),
        );
        self.simulations += 1;
        self.first_runs.insert(runs).0.clone()
    }

    /// Returns the report, if cells were searched. `last` is the result of the last stage.
    pub(super) fn into_report(mut self, last: &Explored) -> Option<CellReport> {
        self.report.suspicion.take_if(|_| last.violated && self.report.counts_cells);
        if self.report.counts_cells {
            self.report.unchecked = unchecked_in_cells(self.task).iter().collect();
        }
        self.has_searched.then_some(self.report)
    }

    /// Returns whether a search can show nothing new. More precise cells have fewer alarms, and fewer witnesses of queries.
    pub(super) fn is_useless(&self, cells: Cells) -> bool {
        cells == Cells::Layered { all_guesses: false }
            && !self.may_blame_guesses
            && self.task.config.queries.is_empty()
    }

    /// Runs a search of cells, and then random runs.
    pub(super) fn search(&mut self, cells: Cells, look: &mut Look<'_>) -> Explored {
        (self.has_searched, self.report.counts_cells) = (true, true);
        self.report.is_layered = matches!(cells, Cells::Layered { .. });
        self.report.is_refined = cells == Cells::Merged(Detail::Volatile);
        match cells {
            Cells::Layered { all_guesses } => self.layered(all_guesses, look),
            Cells::Merged(detail) => self.merged(detail, look),
        }
    }

    fn layered(&mut self, all_guesses: bool, look: &mut Look<'_>) -> Explored {
        let (task, Options { threads, symmetry, .. }) = (self.task, &self.task.options);
        task.control.progress.enter(Phase::Layers);
        let goals = Query::goals(&task.config.queries);
        let system = task.system_with_goals(Network::Any, task.protocol(), goals).watching_growth();
        let options =
            layered::Options { threads: *threads, symmetry: *symmetry, all_guesses, look: None };
        let outcome = layered::search(&system, &task.symmetry, options, task.control);
        let counts = Counts {
            distinct: outcome.cells,
            orbit: outcome.cells,
            transitions: outcome.steps,
            ..Counts::default()
        };
        let of_cells = Explored {
            counts,
            local_transitions: outcome.steps,
            ..Explored::nothing(Network::Any)
        };
        self.may_blame_guesses = all_guesses && outcome.alarm.is_some();
        let alarm = match outcome.alarm {
            None => None,
            Some((Alarm::Stopped, _)) => return of_cells,
            Some((Alarm::Broken(bits), term)) => {
                Some((bits, format!("{} may be violated in term {}", self.names(bits), term.0)))
            }
            Some((Alarm::Unsortable(why), _)) => {
                Some((0, format!("runs cannot be sorted by term, because {why}")))
            }
        };
        let possible = outcome.possible | PropertySet::all().bits();
        self.confirm(Approximation { alarm, possible, transitions: None }, of_cells, look)
    }

    fn merged(&mut self, detail: Detail, look: &mut Look<'_>) -> Explored {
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
        let (outcome, Findings { broken, witnessed }) = (&cells.outcome, cells.outcome.findings);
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
        let is_stopped = !outcome.complete && broken == 0 && !system.is_endless();
        if is_stopped || !task.symmetry.holds(control) {
            return of_cells;
        }
        let alarm = match system.growing_counter() {
            Some(counter) => Some((0, format!("{counter} may grow without bound"))),
            None if outcome.complete => None,
            None => {
                let disks = outcome
                    .alarms
                    .iter()
                    .map(|it| partition.describe(it))
                    .min()
                    .unwrap_or_default();
                Some((
                    broken,
                    format!("{} may be violated when the disks are {disks}", self.names(broken)),
                ))
            }
        };
        // The cells do not tell whether all servers apply a command at once.
        let possible = witnessed | Witness::AppliedEverywhere.bit();
        let transitions =
            alarm.is_none().then(|| transitions(&cells, task.options.mutant.is_some()));
        self.confirm(Approximation { alarm, possible, transitions }, of_cells, look)
    }

    /// Looks for real runs to an alarm, or to the witnesses and actions that the verdict depends on.
    fn confirm(
        &mut self,
        cells: Approximation<'_>,
        of_cells: Explored,
        look: &mut Look<'_>,
    ) -> Explored {
        let (task, needed, first_runs) = (self.task, self.needed(), self.first_runs.take());
        let unchecked = unchecked_in_cells(task).iter().fold(0, |all, it| all | it.witness().bit());
        let needs_command =
            u64::from(task.config.bounds.proposals == 0) * Witness::AppliedEverywhere.bit();
        let (possible, is_proved) =
            (cells.possible & !unchecked & !needs_command, cells.alarm.is_none());
        let idle = cells.transitions.as_deref().map_or(0, |it| self.idle_actions(it));
        let is_enough = |seen: &Simulated| {
            let wanted =
                if are_exhausted(seen) { possible & needed & !self.witnessed } else { possible };
            is_proved
                && wanted & !seen.findings.witnessed == 0
                && self.idle_actions(&seen.effective_steps()) <= idle
        };
        let max_steps = self.random_steps(cells.alarm.as_ref().map(|it| it.0), &of_cells);
        // One thread and one seed make the witnesses reproducible. Any run will do for a violation.
        let how = if is_proved { (0, 1) } else { (self.simulations, task.options.threads) };
        let (real, seen) = first_runs.filter(|(_, seen)| is_enough(seen)).unwrap_or_else(|| {
            by_simulation(
                task,
                how,
                Some(Aim { max_steps, has_alarm: !is_proved, is_enough: &is_enough }),
            )
        });
        self.simulations += 1;
        self.witnessed |= real.findings.witnessed & !unchecked;
        let (missing, steps) = (possible & needed & !self.witnessed, seen.effective_steps());
        let lacks_runs = missing != 0 || self.idle_actions(&steps) > idle;
        self.report.suspicion =
            cells.alarm.map(|it| it.1).or(lacks_runs.then(|| describe_missing(missing)));
        let complete = !real.violated && self.report.suspicion.is_none();
        if complete {
            look(&mut cells.transitions.unwrap_or(steps).into_iter());
        }
        let findings = Findings { broken: real.findings.broken, witnessed: self.witnessed };
        Explored {
            findings,
            violated: real.violated,
            run: real.run,
            other_runs: real.other_runs,
            complete,
            ..of_cells
        }
    }

    /// Returns how many random steps follow a search of cells, which may have raised an alarm about these bits.
    fn random_steps(&self, alarm: Option<u64>, of_cells: &Explored) -> u64 {
        let all = self.task.options.max_random_steps;
        if self.report.is_refined || self.task.config.needs_layers() && !self.may_blame_guesses {
            // No further search of cells can help.
            all
        } else if alarm.is_some_and(|bits| bits != 0 && broken_properties(bits).is_empty()) {
            // An alarm about a query is often false, so the runs get about as much time as the search has taken.
            (of_cells.local_transitions / COST_OF_RANDOM_STEP).clamp(all / 50, all / 5)
        } else {
            all / 5
        }
    }

    /// Returns the witnesses that the verdict depends on, as bits.
    fn needed(&self) -> u64 {
        let Task { config, options, .. } = self.task;
        let required = config.properties.unwrap_or_default().without(options.skipped);
        required
            .iter()
            .fold(Query::goals(&config.queries).witnesses(), |all, it| all | it.witness().bit())
    }

    /// Returns how many kinds of actions must take effect, but do not in these steps.
    fn idle_actions(&self, transitions: &[(&Server, Action)]) -> usize {
        let (config, protocol) = (&self.task.config, &*self.task.protocol());
        let coverage = ActionCoverage { config, network: Network::Any, protocol, transitions };
        if self.task.reports_idle_actions() { coverage.idle_actions().len() } else { 0 }
    }

    /// Names the properties and the invariants that have these bits.
    fn names(&self, broken: u64) -> String {
        let (all, goals) = (&self.task.config.queries, Query::goals(&self.task.config.queries));
        let queries = all
            .iter()
            .filter(|it| goals.bit(&it.goal) & broken != 0)
            .map(|it| format!("`{}`", it.text));
        broken_properties(broken).iter().map(|it| it.name().to_owned()).chain(queries).join(" and ")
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
fn transitions<'a>(
    cells: &'a Merged<'_, BoundedCluster, RaftPartition>,
    with_all_deliveries: bool,
) -> Vec<(&'a Server, Action)> {
    let mut all = Vec::new();
    let gets_messages =
        |it: &ViewedServer| with_all_deliveries || it.server.pending_reads().next().is_some();
    cells.for_each_input(gets_messages, |it, input| {
        all.push((&it.server, as_action(it.server.id, &input)));
    });
    all
}
