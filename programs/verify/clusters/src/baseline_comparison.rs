//! Model-checks configurations and compares the results with the baseline (the last accepted results), to detect a
//! change of behaviour that violates no property. It can also list every local transition (one action of one server in
//! one state) in a file.
//!
//! Only configurations whose verdict is HOLDS are compared, and only they can become part of a new baseline. Those with the
//! layered search are checked, but not compared: their cells may contain transitions that no run takes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

use itertools::Itertools as _;
use raft_checker::any_network::SearchError;
use raft_checker::check::{Options, Report, check};
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Strategy, Tier};
use raft_checker::evidence::baseline::behaviour::{Example, kind_of, simplest_differences};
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
use raft_view::checklist::{Case, Skip};
use raft_view::ending;
use raft_view::verdict::{Network, Verdict};

use crate::baseline_changes::Differences;
use crate::blessed_core::BlessedCore;
use crate::error::Error;
use crate::explored::Explored;
use crate::growth_limit::GrowthLimit;
use crate::step_changes::StepChanges;
use crate::watch::Watch;
use crate::{fair_runs, memory, queries, table};

/// The baseline to compare with, and the results and differences collected so far.
pub struct Comparison {
    baseline: Option<(PathBuf, Baseline)>,
    transitions: Option<Destination>,
    lines: Vec<String>,
    changes: Vec<Changes>,
    /// For each role and kind of input, a transition that differs.
    examples: BTreeMap<String, ChangedStep>,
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
            examples: BTreeMap::new(),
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
        let before = self.accepted(config, options.network_for(config));
        let search = |options: &Options<'_>| watch.check(place, config, options);
        let explored = Explored::by(search, config, options, before, self.transitions.is_some())?;
        Ok(self.record(config, explored))
    }

    /// Compares a result with the baseline if its verdict is HOLDS, and keeps what a new baseline needs.
    fn record(&mut self, config: &BoundedConfig, explored: Explored) -> Report {
        let Explored { report: checked, mut behaviour, transitions, network } = explored;
        let before = self.accepted(config, network);
        let listed = std::mem::take(&mut behaviour.listed);
        let entry = Entry::new(&checked.summary, behaviour);
        if let Some(mut entry) =
            entry.filter(|_| checked.summary.verdict == Verdict::Holds && checked.cells.is_none())
        {
            record_liveness(&mut entry, &checked);
            if let Some(mut changes) = Changes::between(before, &entry, &listed) {
                self.find_examples(&mut changes, config, &transitions);
                self.changes.extend(self.baseline.is_some().then_some(changes));
            }
            self.entries.push(entry);
        }
        if self.transitions.is_some() {
            self.lines.extend(listed.iter().map(|step| line(config, step)));
        }
        checked
    }

    /// Model-checks each configuration with the search options of the baseline, and prints the table rows in
    /// order. Stops after the first violation of more than an auxiliary invariant. If `limits_growth` is set, a search that grows far
    /// beyond its size in the baseline is aborted, and fair runs that do are searched again with ordered delivery. Without `out`, it prints nothing.
    pub(crate) fn explore_each(
        &mut self,
        chosen: &[BoundedConfig],
        limits_growth: bool,
        watch: &mut Watch<'_>,
        mut out: Option<&mut Output>,
    ) -> Result<Vec<Report>, Error> {
        watch.default_memory_limit = Some(memory::default_limit());
        let mut reports: Vec<Report> = Vec::new();
        let mut print = |text: &str| out.iter_mut().for_each(|out| out.print(text));
        print(&table::header());
        let has_harm =
            |it: &Report| it.summary.verdict == Verdict::Violated && !it.violates_only_auxiliary();
        while reports.len() < chosen.len()
            && !watch.is_interrupted()
            && !reports.last().is_some_and(has_harm)
        {
            let rest = &chosen[reports.len()..];
            let all = self.explore_while_they_hold(rest, limits_growth, watch, &mut print)?;
            for (config, explored) in rest.iter().zip(all) {
                let mut report = self.record(config, explored);
                if report.summary.verdict != Verdict::Holds {
                    self.search_further(config, &mut report, limits_growth, watch)?;
                    print(&row(&report));
                }
                reports.push(report);
            }
        }
        Ok(reports)
    }

    /// Explores configurations side by side, and prints the rows of those that hold. The first that does not is the last result.
    /// One search cannot keep all threads busy: its fair runs, above all, take one thread.
    fn explore_while_they_hold(
        &self,
        chosen: &[BoundedConfig],
        limits_growth: bool,
        watch: &mut Watch<'_>,
        print: &mut dyn FnMut(&str),
    ) -> Result<Vec<Explored>, SearchError> {
        let items = chosen.iter().map(|it| (it, self.accepted(it, it.network))).collect_vec();
        let (lists_all, mut all, mut all_hold) = (self.transitions.is_some(), Vec::new(), true);
        watch.growth_limit = None;
        let peak_bytes = watch.run_each(
            &items,
            |(config, _)| &config.name,
            |&(config, before), threads, control| {
                let search = |options: &Options<'_>| match growth_limit(before, limits_growth) {
                    Some(limit) => limit.enforce(control, || check(config, options, control)),
                    None => check(config, options, control),
                };
                Explored::by(search, config, &options_of_baseline(threads), before, lists_all)
            },
            |_, result| {
                // Later results are those of cancelled searches.
                if all_hold {
                    let report = result.as_ref().ok().map(|it| &it.report);
                    let holding = report.filter(|it| it.summary.verdict == Verdict::Holds);
                    all_hold = holding.inspect(|it| print(&row(it))).is_some();
                    all.push(result);
                }
                all_hold
            },
        );
        all.iter_mut().flatten().for_each(|it| it.report.summary.peak_bytes = peak_bytes);
        all.into_iter().collect()
    }

    /// Looks for harm behind a violated auxiliary invariant, and searches fair runs that were too large with ordered delivery.
    fn search_further(
        &mut self,
        config: &BoundedConfig,
        report: &mut Report,
        limits_growth: bool,
        watch: &mut Watch<'_>,
    ) -> Result<(), Error> {
        let options = options_of_baseline(watch.threads());
        watch.growth_limit = growth_limit(self.accepted(config, config.network), limits_growth);
        let exact =
            Options { strategy: Some(Explored::strategy(config, &options)), ..options.clone() };
        watch.check_behind_auxiliary(&config.name, config, &exact, report)?;
        if let Some(ordered) =
            fair_runs::with_ordered_delivery(config, report).filter(|_| limits_growth)
        {
            let again = self.explore(&ordered, &config.name, &options, watch)?;
            self.unordered.push(std::mem::replace(report, again));
        }
        Ok(())
    }

    /// Says which configurations were searched with ordered delivery, and why. It is empty if none was.
    pub(crate) fn ordered_delivery(&self) -> String {
        if self.unordered.is_empty() {
            return String::new();
        }
        let names = self.unordered.iter().map(|it| &it.summary.name).join(", ");
        fair_runs::multiplying_step(&self.unordered)
            + &paragraph(&format!("Nothing is violated, but {}", fair_runs::advice(&names)))
            + "\n"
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

    /// Finds a transition for each kind of difference that has none yet.
    ///
    /// The baseline stores only one example per class of transitions, and a change seldom affects that example. So the
    /// transitions of the changed classes are run again on the version of raft-core that produced the baseline.
    fn find_examples(
        &mut self,
        changes: &mut Changes,
        config: &BoundedConfig,
        transitions: &[(Server, Action)],
    ) {
        let kinds = changes.transitions.iter().map(|it| kind_of(&it.name)).unique();
        let kinds = kinds.filter(|it| !self.examples.contains_key(*it)).collect_vec();
        let Some((path, _)) = self.baseline.as_ref().filter(|_| !kinds.is_empty()) else { return };
        let Ok(core) = self.blessed_core.get_or_insert_with(|| BlessedCore::start(path)) else {
            return;
        };
        for (kind, before, now) in
            simplest_differences(config, transitions, &kinds, core, &|| core.has_answered())
        {
            self.examples.insert(kind, ChangedStep { before: Some(before), now: Some(now) });
        }
        let exact = changes.transitions.iter().find_map(|it| self.examples.get(kind_of(&it.name)));
        let has_both = |it: &ChangedStep| it.before.is_some() && it.now.is_some();
        if let Some(exact) = exact.filter(|_| !changes.example.as_ref().is_some_and(has_both)) {
            changes.example = Some(exact.clone());
        }
    }

    /// Returns the differences from the baseline.
    pub fn changes(&self) -> &[Changes] {
        &self.changes
    }

    /// Says what differs from the baseline, if anything does.
    pub fn change(&self) -> Option<String> {
        let (path, _) = self.baseline.as_ref()?;
        (!self.changes.is_empty() || self.step_changes().is_some())
            .then(|| format!("the behaviour differs from {}.", path.display()))
    }

    /// Shows how the behaviour differs from the baseline. It is empty if nothing does.
    pub fn differences(&self) -> String {
        if self.change().is_none() {
            return String::new();
        }
        let excuse = match &self.blessed_core {
            Some(Err(reason)) => {
                wrap(
                    &format!(
                        "Only the baseline's examples can be shown before and after: {reason}."
                    ),
                    "",
                ) + "\n"
            }
            _ => String::new(),
        };
        excuse
            + &Differences {
                changes: &self.changes,
                examples: &self.examples,
                steps: self.step_changes(),
            }
            .show()
    }

    /// Formats the row of an ending that says the behaviour is unchanged. It is empty if it has changed, or there is no baseline.
    pub fn row(&self) -> String {
        let Some((path, baseline)) = self.baseline.as_ref().filter(|_| self.change().is_none())
        else {
            return String::new();
        };
        let mut accepted = self.entries.iter().filter_map(|it| baseline.get(&it.name, it.network));
        let lacking = match (&self.steps, accepted.all(Entry::has_signals)) {
            (_, false) => ", which records no timers and replies yet",
            (StepsCompared::NotRecorded, _) => ", which records no single steps yet",
            _ => "",
        };
        ending::row("Behaviour", "unchanged", &format!("since {}{lacking}", path.display()))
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

fn options_of_baseline(threads: usize) -> Options<'static> {
    Options { threads, max_fair_states: fair_runs::MAX_STATES, ..Options::default() }
}

fn growth_limit(accepted: Option<&Entry>, limits_growth: bool) -> Option<GrowthLimit> {
    accepted.filter(|_| limits_growth).and_then(GrowthLimit::of)
}

fn row(report: &Report) -> String {
    let idle: String = queries::idle_actions(report).map(|it| wrap(&it, "") + "\n").collect();
    table::row(report) + &idle
}

/// Removes the built-in configurations of a tier that are too large for the exact search, unless the user has named them.
/// Returns a case that lists them. A tier does not request them, because it is documented to have no baseline for them.
pub fn skip_layered(
    chosen: &mut Vec<BoundedConfig>,
    names: &[String],
    tier: Option<Tier>,
) -> Option<Case> {
    let is_skipped = |it: &mut BoundedConfig| {
        it.strategy == Some(Strategy::Layered) && Some(it.tier) == tier && !names.contains(&it.name)
    };
    let skipped = chosen.extract_if(.., is_skipped).map(|it| it.name).join(", ");
    let reason = "they are too large for the exact search";
    (!skipped.is_empty()).then(|| Case::skipped(&skipped, Skip::NotRequested, reason))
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
