//! Prints the answers for liveness properties, each with the fairness that it assumes.
//!
//! A lasso is a run that ends in a loop. It is either a counterexample, or it shows why a property holds only with
//! probability 1. `queries` prints the lassos of liveness queries, and `counterexample` prints violations of
//! `can-recover`.

use raft_checker::check::LivenessReport;
use raft_checker::fair_runs::Answer;
use raft_checker::runs::lasso::Lasso;
use raft_cli::output::Output;
use raft_core::Payload;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::ClusterTrace;
use raft_view::protocol::Protocol;
use raft_view::run::Run;
use raft_view::table::table;
use raft_view::verdict::{Incomplete, Verdict};

/// The fairness assumptions that an output already contains, each with the first property that it was printed for.
#[derive(Default)]
pub(crate) struct Assumptions(Vec<(String, String)>);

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

/// Formats the verdict on a liveness property, to follow the property's name.
pub(crate) fn result(report: &LivenessReport, verdict: Verdict) -> String {
    match (verdict, report.answer) {
        (Verdict::Holds, Answer::ProbabilityOne) => {
            "HOLDS with probability 1, but not in every fair run".to_owned()
        }
        (Verdict::Holds, _) => "HOLDS in every fair run".to_owned(),
        (Verdict::Violated, _) => "is VIOLATED".to_owned(),
        (Verdict::Vacuous, _) => "is VACUOUS".to_owned(),
        (Verdict::Incomplete, _) => {
            let reason = report.reason.as_ref().unwrap_or(&Incomplete::Unfinished);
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

/// Returns a legend for the first no-op entry in the final logs of a run, or an empty string if there is none. The
/// notation for a no-op entry could be mistaken for a negative number.
pub fn no_op_legend(run: &Run) -> String {
    let servers = run.steps.last().map_or(&run.start, |it| &it.after);
    let mut entries = servers.iter().flat_map(|it| it.log.entries.iter());
    entries.find(|it| it.payload == Payload::Noop).map_or_else(String::new, |it| {
        format!("    The entry -{0} is the no-op that the leader of term {0} appends.\n", it.term)
    })
}
