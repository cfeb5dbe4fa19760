//! Prints the answers for `can-recover`.

use itertools::Itertools as _;
use raft_checker::check::LivenessReport;
use raft_checker::fair_runs::Answer;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::liveness::{Assumptions, print_lasso, result};
use crate::verdict::{Total, recovery_verdict};

const CAN_RECOVER: &str = "can-recover";

/// Prints the answers for `can-recover`: in full for one configuration, and as a summary for several. `by_name` returns
/// the arguments that select a configuration.
pub fn print_recovery(
    out: &mut Output,
    total: &Total<'_>,
    traces: &Traces,
    assumptions: &mut Assumptions,
    by_name: &dyn Fn(&str) -> Option<String>,
) {
    let answers = total.reports.iter().filter_map(recovery_verdict).collect_vec();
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
