//! Combines the reports of several configurations into one verdict, an exit code and a JSON report.
//!
//! The verdict and the exit code follow from a [`Checklist`], which has a case for each configuration and for each skip.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use itertools::Itertools as _;
use raft_checker::check::{CellReport, LivenessReport, QueryReport, Report};
use raft_checker::config::{BoundedConfig, Strategy};
use raft_checker::evidence::baseline::Changes;
use raft_checker::fair_runs::Answer;
use raft_cli::quantity::{bytes, count};
use raft_support::text_width::wrap;
use raft_view::checklist::{Case, Checklist, Skip};
use raft_view::exit_code::Exit;
use raft_view::properties::{Property, PropertySet, Witness};
use raft_view::verdict::{Network, Summary, Verdict};
use serde::Serialize;

use crate::{cases, queries};

/// The combined result of all configurations in a run.
pub struct Total<'a> {
    pub reports: &'a [Report],
    configs: &'a [BoundedConfig],
    /// The configurations that never started because the run ended early, for example after Ctrl-C.
    pub not_begun: Vec<&'a str>,
    tested: PropertySet,
    missed: PropertySet,
    /// The differences from the baseline.
    pub changes: &'a [Changes],
    /// Further cases of the command, such as its regression tests.
    other_cases: Vec<Case>,
    /// Whether to list every query.
    pub(crate) is_verbose: bool,
    /// The time of all searches, if they ran side by side, so that it is less than the sum of theirs.
    elapsed: Option<Duration>,
}

/// Returns the answer for `can-recover` with a verdict on that property alone. Returns `None` if it was not checked, or
/// if another violation ended the search first.
pub(crate) fn recovery_verdict(report: &Report) -> Option<(&LivenessReport, Verdict)> {
    let (summary, recovery) = (&report.summary, report.recovery.as_ref()?);
    let mut violated = summary.property.iter().chain(&summary.also_broken);
    let verdict = match recovery.answer {
        Answer::Violated => Verdict::Violated,
        _ if violated.any(|it| *it == Property::CanRecover) => Verdict::Violated,
        Answer::EveryFairRun | Answer::ProbabilityOne => Verdict::Holds,
        _ if summary.verdict == Verdict::Violated => return None,
        _ => Verdict::Incomplete,
    };
    Some((recovery, verdict))
}

/// Returns the answers for the liveness properties of a configuration.
pub fn liveness(report: &Report) -> impl Iterator<Item = &LivenessReport> {
    report.recovery.iter().chain(report.queries.iter().flat_map(|it| &it.liveness))
}

/// The JSON report.
#[derive(Serialize)]
pub struct Json<'a> {
    verdict: Verdict,
    exit_code: u8,
    properties_tested: Vec<Property>,
    properties_not_tested: Vec<Property>,
    properties_missed: Vec<Property>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    properties_excepted: Vec<Property>,
    witnesses_missing: Vec<Witness>,
    configs_not_begun: &'a [&'a str],
    skipped: Vec<Case>,
    /// For each kind of fault, the configurations that exclude it.
    excluded_faults: BTreeMap<&'static str, Vec<&'a str>>,
    baseline_changes: &'a [Changes],
    configs: Vec<&'a Summary>,
    queries: Vec<&'a QueryReport>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    recovery: Vec<&'a LivenessReport>,
    #[serde(rename = "merged", skip_serializing_if = "Vec::is_empty")]
    cells: Vec<&'a CellReport>,
}

impl<'a> Total<'a> {
    /// Combines the reports. `reports[i]` belongs to `configs[i]`; any remaining configurations count as not started.
    pub fn new(
        reports: &'a [Report],
        configs: &'a [BoundedConfig],
        changes: &'a [Changes],
    ) -> Total<'a> {
        let all = |of: fn(&Summary) -> &Vec<Property>| {
            reports.iter().flat_map(|it| of(&it.summary)).copied().collect()
        };
        Total {
            elapsed: None,
            other_cases: Vec::new(),
            reports,
            configs,
            not_begun: configs[reports.len()..].iter().map(|c| c.name.as_str()).collect(),
            tested: all(|report| &report.properties_tested),
            missed: all(|report| &report.properties_missed),
            changes,
            is_verbose: false,
        }
    }

    /// Returns each configuration that was begun, with its report.
    pub(crate) fn checked(&self) -> Vec<(&'a BoundedConfig, &'a Report)> {
        self.configs.iter().zip(self.reports).collect()
    }

    pub fn summaries(&self) -> impl Iterator<Item = &'a Summary> + use<'a> {
        self.reports.iter().map(|it| &it.summary)
    }

    pub fn queries(&self) -> impl Iterator<Item = &'a QueryReport> + use<'a> {
        self.reports.iter().flat_map(|it| &it.queries)
    }

    fn cells(&self) -> impl Iterator<Item = &'a CellReport> + use<'a> {
        self.reports.iter().flat_map(|it| &it.cells)
    }

    pub fn verbose(self, is_verbose: bool) -> Total<'a> {
        Total { is_verbose, ..self }
    }

    pub fn with_cases(self, other_cases: Vec<Case>) -> Total<'a> {
        Total { other_cases, ..self }
    }

    /// Returns a case for each configuration, for a difference from the baseline, and for whatever was skipped.
    pub fn checklist(&self) -> Checklist {
        let probable = self.only_with_probability_one();
        let begun = self.reports.iter().map(|it| cases::of_configuration(it, &probable));
        let not_begun =
            self.not_begun.iter().map(|it| Case::skipped(it, Skip::Unfinished, "not started"));
        let differs = "results differ from the baseline";
        let baseline =
            self.changes.first().map(|_| Case::checked("baseline", Exit::Changed, differs));
        let skipped = self.reports.iter().flat_map(Report::skipped);
        begun
            .chain(not_begun)
            .chain(baseline)
            .chain(skipped)
            .chain(self.other_cases.clone())
            .collect()
    }

    /// Returns the worst verdict: VIOLATED, then INCOMPLETE, then VACUOUS, then HOLDS.
    pub fn verdict(&self) -> Verdict {
        let exit = self.exit();
        let failures = [Verdict::Violated, Verdict::Incomplete, Verdict::Vacuous];
        failures.into_iter().find(|it| exit <= it.exit()).unwrap_or(Verdict::Holds)
    }

    pub fn exit(&self) -> Exit {
        self.checklist().exit()
    }

    fn excluded_faults(&self) -> BTreeMap<&'static str, Vec<&'a str>> {
        let of = |report: &'a Report| {
            report.excluded_faults.iter().map(|it| (it.absence(), report.summary.name.as_str()))
        };
        self.reports.iter().flat_map(of).into_group_map().into_iter().collect()
    }

    fn not_tested(&self) -> PropertySet {
        PropertySet::all().without(self.tested)
    }

    /// Returns the properties that some configuration leaves out.
    fn excepted(&self) -> PropertySet {
        self.reports.iter().flat_map(|it| it.except.iter()).collect()
    }

    pub fn json(&self) -> Json<'_> {
        Json {
            verdict: self.verdict(),
            exit_code: self.exit().code(),
            properties_tested: self.tested.iter().collect(),
            properties_not_tested: self.not_tested().iter().collect(),
            properties_missed: self.missed.iter().collect(),
            properties_excepted: self.excepted().iter().collect(),
            witnesses_missing: self.not_tested().iter().map(Property::witness).collect(),
            configs_not_begun: &self.not_begun,
            skipped: self.checklist().skipped().into_iter().cloned().collect(),
            excluded_faults: self.excluded_faults(),
            baseline_changes: self.changes,
            configs: self.summaries().collect(),
            queries: self.queries().collect(),
            recovery: self.reports.iter().flat_map(|it| &it.recovery).collect(),
            cells: self.cells().collect(),
        }
    }

    /// Returns the liveness properties that hold with probability 1 but not in every fair run, each after the name of its
    /// configuration.
    fn only_with_probability_one(&self) -> Vec<(&'a str, String)> {
        let of_recovery = self.reports.iter().filter_map(recovery_verdict);
        let of_recovery = of_recovery.filter(|it| it.1 == Verdict::Holds);
        let of_recovery = of_recovery.map(|it| (it.0, Property::CanRecover.name().to_owned()));
        let of_queries = self.queries().filter(|it| it.verdict == Verdict::Holds);
        let of_queries =
            of_queries.filter_map(|it| Some((it.liveness.as_ref()?, queries::name(&it.query))));
        let all = of_recovery.chain(of_queries);
        let probable = all.filter(|(it, _)| it.answer == Answer::ProbabilityOne);
        probable.map(|(it, property)| (it.config.as_str(), property)).collect()
    }

    /// Sets the time that searches have taken side by side.
    pub(crate) fn lasting(self, elapsed: Duration) -> Total<'a> {
        Total { elapsed: Some(elapsed), ..self }
    }

    /// Returns the time that all searches have taken.
    pub(crate) fn seconds(&self) -> f64 {
        // An empty `sum` of floats would print as -0.0.
        let sum = self.summaries().fold(0.0, |total, report| total + report.seconds);
        self.elapsed.map_or(sum, |it| it.as_secs_f64())
    }

    /// Returns the statistics of the searches.
    pub(crate) fn numbers(&self) -> String {
        let reports = self.summaries().collect_vec();
        let sum = |field: fn(&Summary) -> u64| self.summaries().map(field).sum::<u64>();
        let states = count(sum(|report| report.distinct_states));
        let unfolded = count(sum(|report| report.orbit_states));
        let peak = bytes(reports.iter().map(|report| report.peak_bytes).max().unwrap_or(0));
        let seconds = self.seconds();
        if self.reports.iter().any(|it| it.strategy == Strategy::Simulation) {
            return format!(
                "\n{states} random steps in {seconds:.1} s, at most {peak} of memory.\n"
            );
        }
        let odds: f64 = reports.iter().map(|report| report.collision_odds).sum();
        let blocked = count(sum(|report| report.blocked_by_in_flight));
        let folded = if reports.iter().all(|it| it.symmetry.is_none()) {
            "no symmetry reduction".to_owned()
        } else if self.reports.iter().all(|it| it.strategy == Strategy::Layered) {
            // Its sets have no names, so it cannot count their renamings.
            "with symmetry reduction".to_owned()
        } else {
            format!("{unfolded} without symmetry reduction")
        };
        let any = reports.iter().filter(|report| report.network == Network::Any).count();
        let any_crashes = reports.iter().filter(|report| report.any_crashes).count();
        let (all, bounded) = (reports.len(), reports.len() - any);
        let size = self.size();
        let mut out = format!(
            "\n{}\n",
            wrap(&format!("{size} ({folded}) in {seconds:.1} s, at most {peak} of memory."), "")
        );
        if any > 0 {
            let _ = writeln!(
                out,
                "{any} of {all} configurations allow any network: unbounded message loss, duplication and reordering."
            );
        }
        if any_crashes > 0 {
            let _ = writeln!(
                out,
                "{any_crashes} of {all} configurations allow any number of crashes and restarts."
            );
        }
        if bounded > 0 {
            let _ = writeln!(
                out,
                "{bounded} with a bounded network, which blocked {blocked} actions when it was full; odds of a \
                 missed\nstate: {odds:.0e}."
            );
        }
        out
    }

    /// Returns the total numbers of states and of cells, as text.
    fn size(&self) -> String {
        let part = |(has_cells, unit): (bool, &str)| {
            let reports =
                self.reports.iter().filter(|it| (it.strategy == Strategy::Layered) == has_cells);
            let sum = reports.map(|it| it.summary.distinct_states).reduce(|sum, it| sum + it)?;
            Some(format!("{} {unit}", count(sum)))
        };
        let size = [(false, "states"), (true, "cells")].into_iter().filter_map(part).join(" and ");
        if size.is_empty() { "0 states".to_owned() } else { size }
    }
}
