//! Model-checks configurations and compares the results with the baseline (the last accepted results), to detect a
//! change of behaviour that violates no property. It can also list every local transition (one action of one server in
//! one state) in a file.
//!
//! Only configurations whose verdict is HOLDS are compared, and only they can become part of a new baseline. Those with the
//! merged search are checked, but not compared: their cells may contain transitions that no run takes.

use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;

use itertools::Itertools as _;
use raft_checker::check::{Options, Report};
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Strategy, Tier};
use raft_checker::evidence::baseline::behaviour::{Behaviour, Example, first_difference};
use raft_checker::evidence::baseline::{Baseline, ChangedStep, Changes, Entry};
use raft_checker::fair_runs::Answer;
use raft_cli::file::Destination;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::{INTERVAL, Progress};
use raft_core::Paper;
use raft_support::text_width::wrap;
use raft_support::watchdog::watched;
use raft_trace::Action;
use raft_verify::claims::paragraph;
use raft_verify::steps::OutputHashes;
use raft_view::verdict::{Network, Verdict};

use crate::blessed_core::BlessedCore;
use crate::error::Error;
use crate::growth_limit::GrowthLimit;
use crate::step_changes::StepChanges;
use crate::watch::Watch;
use crate::{baseline_changes, fair_runs, memory, queries, table};

/// The baseline to compare with, and the results and differences collected so far.
pub struct Comparison {
    baseline: Option<(PathBuf, Baseline)>,
    transitions: Option<Destination>,
    lines: Vec<String>,
    changes: Vec<Changes>,
    /// A new baseline entry for each explored configuration whose verdict is HOLDS.
    entries: Vec<Entry>,
    steps: StepsCompared,
    /// The undecided results of the configurations that were searched again with ordered delivery.
    unordered: Vec<Report>,
    /// The version of raft-core that produced the baseline, compiled on first use, or the reason why it is unavailable.
    blessed_core: Option<Result<BlessedCore, String>>,
}

/// The result of comparing the outputs of single steps with the baseline.
enum StepsCompared {
    NotChecked,
    NotRecorded,
    Same,
    Changed(StepChanges),
}

impl Comparison {
    /// Creates a comparison with `baseline`, if given. If `transitions` is given, [`Comparison::write`] lists all
    /// explored single-server transitions in that file.
    pub fn new(
        baseline: Option<(PathBuf, Baseline)>,
        transitions: Option<Destination>,
    ) -> Comparison {
        let (lines, changes, entries) = (Vec::new(), Vec::new(), Vec::new());
        Comparison {
            baseline,
            transitions,
            lines,
            changes,
            entries,
            steps: StepsCompared::NotChecked,
            unordered: Vec::new(),
            blessed_core: None,
        }
    }

    /// Model-checks one configuration and, if its verdict is HOLDS, compares the result with the baseline. `place` is
    /// the label shown in the progress line. The search is exact, unless one of cells is demanded.
    pub fn explore(
        &mut self,
        config: &BoundedConfig,
        place: &str,
        options: &Options<'_>,
        watch: &mut Watch<'_>,
    ) -> Result<Report, Error> {
        let strategy = match options.strategy_for(config) {
            Strategy::Automatic => Strategy::Exact,
            other => other,
        };
        let lists_all = self.transitions.is_some();
        let before = self.accepted(config, options.network_for(config));
        let list =
            |step: &Example| lists_all || before.is_some_and(|entry| entry.has_example_like(step));
        let observed = OnceLock::new();
        let observe = |all: &[(&Server, Action)]| {
            let behaviour = Behaviour::of(config, all.iter().cloned(), options.threads, &list);
            let differs = before.is_some_and(|entry| entry.classes != behaviour.classes);
            let kept =
                all.iter().filter(|_| differs).map(|(it, action)| ((*it).clone(), action.clone()));
            observed.get_or_init(|| (behaviour, kept.collect_vec()));
        };
        let on_transitions = (!strategy.has_cells()).then_some(&observe as _);
        let options = Options { strategy: Some(strategy), on_transitions, ..options.clone() };
        let checked = watch.check(place, config, &options)?;
        let (mut behaviour, transitions) = observed.into_inner().unwrap_or_default();
        let listed = std::mem::take(&mut behaviour.listed);
        let entry = Entry::new(&checked.summary, behaviour);
        if let Some(mut entry) =
            entry.filter(|_| checked.summary.verdict == Verdict::Holds && checked.merged.is_none())
        {
            record_liveness(&mut entry, &checked);
            if let Some(mut changes) = Changes::between(before, &entry, &listed) {
                self.find_example(&mut changes, config, &transitions);
                self.changes.extend(self.baseline.is_some().then_some(changes));
            }
            self.entries.push(entry);
        }
        if lists_all {
            self.lines.extend(listed.iter().map(|step| line(config, step)));
        }
        Ok(checked)
    }

    /// Model-checks each configuration with the search options of the baseline, and prints its table row when it
    /// finishes. Stops after the first violation of more than an auxiliary invariant. If `limits_growth` is set, a search that grows far
    /// beyond its size in the baseline is aborted, and fair runs that do are searched again with ordered delivery. Without `out`, it prints nothing.
    pub(crate) fn explore_each(
        &mut self,
        chosen: &[BoundedConfig],
        limits_growth: bool,
        watch: &mut Watch<'_>,
        mut out: Option<&mut Output>,
    ) -> Result<Vec<Report>, Error> {
        let (threads, max_fair_states) = (watch.threads(), fair_runs::MAX_STATES);
        let options = Options { threads, max_fair_states, ..Options::default() };
        watch.default_memory_limit = Some(memory::default_limit());
        let mut reports: Vec<Report> = Vec::new();
        let mut print = |text: &str| out.iter_mut().for_each(|out| out.print(text));
        print(&table::header());
        for config in chosen {
            let has_harm = |it: &Report| {
                it.summary.verdict == Verdict::Violated && !it.violates_only_auxiliary()
            };
            if watch.is_interrupted() || reports.last().is_some_and(has_harm) {
                break;
            }
            let place = format!("{} ({} of {})", config.name, reports.len() + 1, chosen.len());
            let accepted = self.accepted(config, config.network).filter(|_| limits_growth);
            watch.growth_limit = accepted.and_then(GrowthLimit::of);
            let mut report = self.explore(config, &place, &options, watch)?;
            if let Some(ordered) =
                fair_runs::with_ordered_delivery(config, &report).filter(|_| limits_growth)
            {
                let again = self.explore(&ordered, &place, &options, watch)?;
                self.unordered.push(std::mem::replace(&mut report, again));
            }
            let idle: String =
                queries::idle_actions(&report).map(|it| wrap(&it, "") + "\n").collect();
            print(&(table::row(&report) + &idle));
            reports.push(report);
        }
        Ok(reports)
    }

    /// Says which configurations were searched with ordered delivery, and why. It is empty if none was.
    pub(crate) fn ordered_delivery(&self) -> String {
        if self.unordered.is_empty() {
            return String::new();
        }
        let names = self.unordered.iter().map(|it| &it.summary.name).join(", ");
        fair_runs::multiplying_step(&self.unordered)
            + &paragraph(&format!("CHANGED: {}", fair_runs::advice(&names)))
    }

    /// Compares the outputs of all single steps with the baseline.
    pub(crate) fn compare_steps(&mut self, now: &OutputHashes, interrupt: &Interrupt) {
        let Some((path, Baseline { steps: accepted, .. })) = &self.baseline else { return };
        self.steps = match StepChanges::between(accepted, now) {
            _ if accepted.is_empty() => StepsCompared::NotRecorded,
            None => StepsCompared::Same,
            Some(mut changes) => {
                if let Ok(core) = self.blessed_core.get_or_insert_with(|| BlessedCore::start(path))
                {
                    let (watch, mut progress) = (raft_steps::Watch::default(), Progress::new());
                    let look = || {
                        watch.stop.fetch_or(interrupt.requested(), Relaxed);
                        progress.show("searching for a step that differs", None);
                    };
                    let core = &*core;
                    watched(INTERVAL, look, || {
                        changes.find_example((core, &Paper), &|| core.has_answered(), &watch);
                    });
                    progress.clear();
                }
                StepsCompared::Changed(changes)
            }
        };
    }

    /// Returns the differences of the single steps from the baseline, if there are any.
    pub(crate) fn step_changes(&self) -> Option<&StepChanges> {
        if let StepsCompared::Changed(changes) = &self.steps { Some(changes) } else { None }
    }

    fn accepted(&self, config: &BoundedConfig, network: Network) -> Option<&Entry> {
        self.baseline.as_ref()?.1.get(&config.name, network)
    }

    /// Finds a single-server transition whose old and new results illustrate a difference from the baseline.
    ///
    /// The baseline stores only one example per class of transitions (same role, kind of input and kinds of effects),
    /// and a code change seldom affects that example. If the example is unaffected, the transitions of the changed
    /// classes are run again on the version of raft-core that produced the baseline, and the first transition with a
    /// different result becomes the example.
    fn find_example(
        &mut self,
        changes: &mut Changes,
        config: &BoundedConfig,
        transitions: &[(Server, Action)],
    ) {
        let has_both =
            changes.example.as_ref().is_some_and(|it| it.before.is_some() && it.now.is_some());
        let Some((path, _)) = self.baseline.as_ref() else { return };
        if has_both || changes.transitions.is_empty() {
            return;
        }
        let Ok(core) = self.blessed_core.get_or_insert_with(|| BlessedCore::start(path)) else {
            return;
        };
        let classes: Vec<&str> = changes.transitions.iter().map(|it| it.name.as_str()).collect();
        if let Some((before, now)) =
            first_difference(config, transitions, &classes, core, &|| core.has_answered())
        {
            changes.example = Some(ChangedStep { before: Some(before), now: Some(now) });
        }
    }

    /// Returns the differences from the baseline.
    pub fn changes(&self) -> &[Changes] {
        &self.changes
    }

    /// Formats the differences from the baseline, or returns an empty string if there is no baseline. `bless` is the
    /// command that the user can run to accept them.
    pub fn show(&self, bless: &str) -> String {
        let Some((path, baseline)) = &self.baseline else { return String::new() };
        let accepted = self.entries.iter().filter_map(|it| baseline.get(&it.name, it.network));
        let has_signals = accepted.into_iter().all(Entry::has_signals);
        if !self.changes.is_empty() || self.step_changes().is_some() {
            let compared = self.entries.len();
            return self.excuse()
                + &baseline_changes::show(
                    &self.changes,
                    self.step_changes(),
                    compared,
                    path,
                    bless,
                );
        }
        let (same, lacking) = match (&self.steps, has_signals) {
            (_, false) => ("counts, rules and local transitions", "timers and replies"),
            (StepsCompared::NotChecked, _) => {
                ("counts, rules, local transitions, timers and replies", "")
            }
            (StepsCompared::NotRecorded, _) => {
                ("counts, rules, local transitions, timers and replies", "single steps")
            }
            _ => ("all single steps, counts, rules and local transitions", ""),
        };
        let advice = if lacking.is_empty() {
            String::new()
        } else {
            format!(" It records no {lacking} yet; {bless} adds them.")
        };
        wrap(&format!("Matches {}: {same} are unchanged.{advice}", path.display()), "") + "\n"
    }

    /// Returns a note if the baseline's version of raft-core could not be built or started, because some changes then
    /// lack a before-and-after example. Otherwise returns an empty string.
    pub(crate) fn excuse(&self) -> String {
        let Some(Err(reason)) = &self.blessed_core else { return String::new() };
        let excuse =
            format!("Only the baseline's examples can be shown before and after: {reason}.");
        format!("\n{}\n\n", wrap(&excuse, ""))
    }

    /// Returns the new baseline entries of the configurations whose verdict is HOLDS.
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Writes the list of explored single-server transitions, if the user asked for that file.
    pub fn write(&self) -> Result<(), Error> {
        let Some(file) = &self.transitions else { return Ok(()) };
        Ok(file.write(self.lines.concat().as_bytes())?)
    }
}

/// Removes the built-in configurations of a tier that are too large for the exact search, unless the user has named them.
/// Returns a line that lists them, or an empty string.
pub fn skip_merged(
    chosen: &mut Vec<BoundedConfig>,
    names: &[String],
    tier: Option<Tier>,
) -> String {
    let is_skipped = |it: &mut BoundedConfig| {
        it.strategy.is_some_and(Strategy::has_cells)
            && Some(it.tier) == tier
            && !names.contains(&it.name)
    };
    let skipped = chosen.extract_if(.., is_skipped).map(|it| it.name).join(", ");
    if skipped.is_empty() {
        return skipped;
    }
    wrap(&format!("SKIPPED, because they are too large for the exact search: {skipped}."), "")
        + "\n"
}

/// Adds the answers for `can-recover` and for the liveness queries to a baseline entry. The queries are numbered, because
/// not every query has a name.
fn record_liveness(entry: &mut Entry, checked: &Report) {
    let of_queries = (1..).zip(checked.queries.iter().filter_map(|it| it.liveness.as_ref()));
    let of_queries = of_queries.map(|(number, it)| (format!("liveness-query-{number}"), it));
    let of_recovery = checked.recovery.iter().map(|it| ("can-recover".to_owned(), it));
    for (property, report) in of_recovery.chain(of_queries) {
        entry.record_liveness(&property, report.answer == Answer::EveryFairRun);
    }
}

fn line(config: &BoundedConfig, step: &Example) -> String {
    format!("{}: {} | {} | {}\n", config.name, step.server, step.input, step.effect())
}
