//! Turns the results of the [layered search](crate::search::layered) into verdicts.
//!
//! It over-approximates. So it can show that something never happens, but everything that it finds is only a
//! *suspicion*: a violation, or a witness that the verdict depends on. Random runs have to confirm it.

use itertools::Itertools as _;
use raft_explore::Findings;
use raft_explore::bounded_network::Counts;
use raft_explore::control::Phase;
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
use crate::search::bounded_cluster::{broken_properties, reached_witnesses};
use crate::search::layered::{self, Alarm};
use crate::search::simulation::{Aim, Simulated};

/// The most random steps that look for an easy violation, and for the witnesses that the verdict does not depend on.
const FEW_STEPS: u64 = 100_000;

/// Returns whether random runs have gone on for long enough without a new witness.
fn are_exhausted(runs: &Simulated) -> bool {
    runs.steps >= (3 * runs.steps_at_witness).clamp(FEW_STEPS / 5, FEW_STEPS)
}

/// A random step takes about as long as this many steps of the layered search.
const COST_OF_RANDOM_STEP: u64 = 10;

/// The properties that are checked by running a schedule forward from a whole state, which a cell does not have.
const WITH_SCHEDULES: [Property; 3] =
    [Property::Undisturbed, Property::NoCaptiveLeader, Property::TransferEnds];

/// Returns what a check asks for that only the exact search can give, if anything.
pub fn obstacle_to_cells(config: &BoundedConfig, options: &Options<'_>) -> Option<&'static str> {
    need_for_whole_states(config, options).or(config.obstacle_to_layers())
}

/// Returns what a check asks for that neither cells nor random runs can give, if anything.
pub(super) fn need_for_whole_states(
    config: &BoundedConfig,
    options: &Options<'_>,
) -> Option<&'static str> {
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

/// The result of a layered search that was not stopped.
struct Approximation {
    /// The properties and invariants that may be violated, as bits, and the reason why nothing is proved.
    alarm: Option<(u64, String)>,
    /// The witnesses that a run may reach.
    possible: u64,
}

/// The searches of one task, and what they have learned so far.
pub(super) struct CellSearches<'a> {
    task: &'a Task<'a>,
    /// The witnesses of real runs.
    witnessed: u64,
    /// The random runs before the first layered search. They often have all witnesses already.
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
        let config = task.config.name.clone();
        let report = CellReport { config, is_layered: true, ..CellReport::default() };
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

    /// Returns whether a search that keeps the guesses in the state can show anything new. Its cells are more precise, so they
    /// have fewer alarms, and fewer witnesses of queries.
    pub(super) fn may_gain_from_guesses(&self) -> bool {
        self.may_blame_guesses || !self.task.config.queries.is_empty()
    }

    /// Runs the layered search, and then random runs.
    pub(super) fn layered(&mut self, all_guesses: bool, look: &mut Look<'_>) -> Explored {
        (self.has_searched, self.report.counts_cells) = (true, true);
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
        self.confirm(Approximation { alarm, possible }, of_cells, look)
    }

    /// Looks for real runs to an alarm, or to the witnesses and actions that the verdict depends on.
    fn confirm(
        &mut self,
        cells: Approximation,
        of_cells: Explored,
        look: &mut Look<'_>,
    ) -> Explored {
        let (task, needed, first_runs) = (self.task, self.needed(), self.first_runs.take());
        let unchecked = unchecked_in_cells(task).iter().fold(0, |all, it| all | it.witness().bit());
        let (possible, is_proved) = (cells.possible & !unchecked, cells.alarm.is_none());
        let is_enough = |seen: &Simulated| {
            let wanted =
                if are_exhausted(seen) { possible & needed & !self.witnessed } else { possible };
            is_proved
                && wanted & !seen.findings.witnessed == 0
                && !self.has_idle_actions(&seen.effective_steps())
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
        let lacks_runs = missing != 0 || self.has_idle_actions(&steps);
        self.report.suspicion =
            cells.alarm.map(|it| it.1).or(lacks_runs.then(|| describe_missing(missing)));
        let complete = !real.violated && self.report.suspicion.is_none();
        if complete {
            look(&mut steps.into_iter());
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

    /// Returns how many random steps follow a layered search, which may have raised an alarm about these bits.
    fn random_steps(&self, alarm: Option<u64>, of_cells: &Explored) -> u64 {
        let all = self.task.options.max_random_steps;
        if self.task.config.settings.servers >= 5 && !self.may_blame_guesses {
            // No further search is likely to help.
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

    /// Returns whether a kind of action must take effect, but does not in these steps.
    fn has_idle_actions(&self, transitions: &[(&Server, Action)]) -> bool {
        let (config, protocol) = (&self.task.config, &*self.task.protocol());
        let coverage = ActionCoverage { config, network: Network::Any, protocol, transitions };
        self.task.reports_idle_actions() && !coverage.idle_actions().is_empty()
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
