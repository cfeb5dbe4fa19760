//! Prints the answers for liveness properties, each with the fairness that it assumes.
//!
//! A lasso is a run that ends in a loop. It is either a counterexample, or it shows why a property holds only with
//! probability 1. `queries` prints the lassos of liveness queries, and `counterexample` prints violations of
//! `can-recover`.

use itertools::Itertools as _;
use raft_checker::check::LivenessReport;
use raft_checker::node_properties::fair_runs::Answer;
use raft_checker::runs::corpus::EXTENSION;
use raft_checker::runs::lasso::Lasso;
use raft_cli::file::FileError;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_support::quantity::counted;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::{ClusterTrace, Subject};
use raft_view::properties::Property;
use raft_view::protocol::Protocol;
use raft_view::table::table;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::queries::no_op_legend;
use crate::verdict::Total;

const CAN_RECOVER: &str = "can-recover";

/// The fairness assumptions that an output already contains, each with the first property that it was printed for.
#[derive(Default)]
pub struct Assumptions(Vec<(String, String)>);

impl Assumptions {
    /// Prints the assumption of the answer for `property`, or a reference if it has been printed before.
    pub(crate) fn print(&mut self, out: &mut Output, property: &str, report: &LivenessReport) {
        let text = if let Some((_, first)) = self.0.iter().find(|it| it.0 == report.assumption) {
            format!("It assumes the same fairness as {first}.")
        } else {
            self.0.push((report.assumption.clone(), format!("{property} in {}", report.config)));
            report.assumption.clone()
        };
        writeln!(out, "{}", wrap(&text, "    "));
    }
}

/// Words the verdict on a liveness property, to follow the property's name.
pub(crate) fn result(report: &LivenessReport, verdict: Verdict) -> String {
    match (verdict, report.answer) {
        (Verdict::Holds, Answer::ProbabilityOne) => {
            "HOLDS with probability 1, but not in every fair run".to_owned()
        }
        (Verdict::Holds, _) => "HOLDS in every fair run".to_owned(),
        (Verdict::Violated, _) => "is VIOLATED".to_owned(),
        (Verdict::Vacuous, _) => "is VACUOUS".to_owned(),
        (Verdict::Incomplete, _) => {
            let reason = report.reason.as_deref().unwrap_or("not every state was visited");
            format!("is undecided: {reason}")
        }
    }
}

/// Returns the stem of a lasso: its steps until the faults end.
pub fn stem(lasso: &Lasso) -> ClusterTrace {
    let mut stem = lasso.trace.clone();
    stem.actions.truncate(lasso.marks.faults_end);
    stem
}

/// Prints a lasso as one table. Below it follow `values`, which are lines about the end of the stem, and the
/// explanation.
pub(crate) fn print_lasso(out: &mut Output, lasso: &Lasso, protocol: &dyn Protocol, values: &str) {
    let (run, width) = (lasso.run(protocol), terminal_width());
    let (legend, table) = (no_op_legend(&run), table(run, width, out.has_colours()));
    out.print(&format!("{table}\n{values}{}{legend}", lasso.explain(width)));
}

/// Saves the lasso that shows why `can-recover` holds only with probability 1, if there is one, and records the path in
/// the report.
pub fn store_loop(recovery: &mut LivenessReport, traces: &Traces) -> Result<(), FileError> {
    let Some(lasso) = recovery.lasso.as_ref().filter(|it| !it.marks.is_violation) else {
        return Ok(());
    };
    let name = format!("{}-{CAN_RECOVER}", recovery.config);
    let path = traces.store_file(&name, EXTENSION, &lasso.to_bytes(Subject::default()))?;
    recovery.trace = path.map(|it| it.display().to_string());
    Ok(())
}

/// Returns the verdict on `can-recover` alone. Returns `None` if another violation ended the search first.
pub(crate) fn recovery_verdict(total: &Total<'_>, recovery: &LivenessReport) -> Option<Verdict> {
    let report = total.reports.iter().find(|it| it.name == recovery.config)?;
    let mut violated = report.property.iter().chain(&report.also_broken);
    if recovery.answer == Answer::Violated || violated.any(|it| *it == Property::CanRecover) {
        return Some(Verdict::Violated);
    }
    match recovery.answer {
        Answer::EveryFairRun | Answer::ProbabilityOne => Some(Verdict::Holds),
        _ => (report.verdict != Verdict::Violated).then_some(Verdict::Incomplete),
    }
}

/// Prints the answers for `can-recover`: in full for one configuration, and as a summary for several. `by_name` returns
/// the arguments that select a configuration.
pub fn print_recovery(
    out: &mut Output,
    total: &Total<'_>,
    traces: &Traces,
    assumptions: &mut Assumptions,
    by_name: &dyn Fn(&str) -> Option<String>,
) {
    let with_verdict = |it| Some((it, recovery_verdict(total, it)?));
    let answers: Vec<(&LivenessReport, Verdict)> =
        total.recovery.iter().filter_map(with_verdict).collect();
    let Some(&(first, verdict)) = answers.first() else { return };
    let is_alone = total.reports.len() + total.not_begun.len() == 1;
    let lines = if is_alone { vec![headline(first, verdict)] } else { summary(&answers, by_name) };
    writeln!(out, "\n{}", lines.iter().map(|it| wrap(it, "")).join("\n"));
    for (report, _) in answers.iter().unique_by(|it| it.0.assumption.clone()) {
        assumptions.print(out, CAN_RECOVER, report);
    }
    if let Some(lasso) = first.lasso.as_ref().filter(|_| is_alone && verdict == Verdict::Holds) {
        writeln!(out);
        print_lasso(out, lasso, &Paper, "");
        out.print(&traces.how_to_replay(first.trace.as_deref()));
    }
}

fn headline(recovery: &LivenessReport, verdict: Verdict) -> String {
    format!("{}: {CAN_RECOVER} {}.", recovery.config, result(recovery, verdict))
}

/// Counts the configurations that recover in every fair run, and names the others.
fn summary(
    answers: &[(&LivenessReport, Verdict)],
    by_name: &dyn Fn(&str) -> Option<String>,
) -> Vec<String> {
    let holding = |answer: Answer| -> Vec<&str> {
        let all = answers.iter().filter(|it| it.1 == Verdict::Holds && it.0.answer == answer);
        all.map(|it| it.0.config.as_str()).collect()
    };
    let (certain, probable) = (holding(Answer::EveryFairRun), holding(Answer::ProbabilityOne));
    let mut lines = Vec::new();
    if !certain.is_empty() {
        let all = counted(answers.len() as u64, "configuration");
        lines.push(format!(
            "{CAN_RECOVER} HOLDS in every fair run in {} of {all} with recovery.",
            certain.len()
        ));
    }
    if let Some(first) = probable.first() {
        lines.push(format!(
            "{CAN_RECOVER} HOLDS with probability 1, but not in every fair run, in {}.",
            probable.join(", ")
        ));
        lines.push(by_name(first).map_or_else(
            || format!("To see a loop, check {first} alone, with the same options."),
            |arguments| format!("To see a loop: raftcheck check {arguments}"),
        ));
    }
    let others = answers.iter().filter(|it| it.1 != Verdict::Holds);
    lines.extend(others.map(|(recovery, verdict)| headline(recovery, *verdict)));
    lines
}
