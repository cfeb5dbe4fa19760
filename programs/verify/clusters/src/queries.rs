//! Prints the results of user-defined queries (invariants, liveness and reachability), and saves their traces.

use raft_checker::check::{QueryReport, Report};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::corpus::EXTENSION;
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::{Replay, ReplayError};
use raft_checker::runs::trace_file;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::ClusterTrace;
use raft_view::properties::PropertySet;
use raft_view::protocol::Protocol;
use raft_view::run::Run;
use raft_view::table::table;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::error::Error;
pub use crate::liveness::no_op_legend;
use crate::liveness::{self, Assumptions};

/// Saves the query's counterexample, its example run to a reachable state, or the lasso that shows why it holds only
/// with probability 1, in a new trace file, and records the path in the report.
pub fn store(
    report: &mut QueryReport,
    mutant: Option<&Mutant>,
    traces: &Traces,
) -> Result<(), Error> {
    // A distributed or checkpointed search returns only the stem.
    if let (Some(stem), Some(answer)) = (&report.run, &mut report.liveness)
        && answer.lasso.is_none()
    {
        answer.lasso = Lasso::find(stem, Some(&report.query), protocol(mutant), answer.fairness);
    }
    let mut subject = report.query.subject();
    subject.mutant = mutant.map(|it| it.id.clone());
    let text = match (lasso(report), &report.run) {
        (Some(lasso), _) => lasso.to_bytes(subject),
        (None, Some(run)) => trace_file::to_bytes(run, subject),
        (None, None) => return Ok(()),
    };
    let name = format!("{}-{}", report.config, kind(&report.query));
    report.trace = traces.store_file(&name, EXTENSION, &text)?.map(|it| it.display().to_string());
    if let Some(answer) = &mut report.liveness {
        answer.trace.clone_from(&report.trace);
    }
    Ok(())
}

/// Returns the lasso that belongs to the verdict on a liveness query.
fn lasso(report: &QueryReport) -> Option<&Lasso> {
    let is_decided = matches!(report.verdict, Verdict::Holds | Verdict::Violated);
    report.liveness.as_ref()?.lasso.as_ref().filter(|_| is_decided)
}

/// Prints each query with its verdict. A counterexample or a lasso is printed step by step; for an example of a
/// reachable state, only the final values and the replay command are printed.
pub(crate) fn print<'a>(
    out: &mut Output,
    reports: impl Iterator<Item = &'a QueryReport>,
    mutant: Option<&Mutant>,
    traces: &Traces,
    assumptions: &mut Assumptions,
) -> Result<(), Error> {
    let mut follows_short_line = false;
    for report in reports {
        let has_details =
            report.run.is_some() || report.liveness.is_some() || !report.notes.is_empty();
        let is_short = report.query.name.is_some() && !has_details;
        let gap = if is_short && follows_short_line { "" } else { "\n" };
        follows_short_line = is_short;
        writeln!(out, "{gap}{}", wrap(&headline(report), ""));
        if let Some(answer) = &report.liveness {
            assumptions.print(out, &name(&report.query), answer);
        }
        for note in &report.notes {
            writeln!(out, "{}", wrap(note, "    "));
        }
        if let Some(lasso) = lasso(report) {
            let at_end = report.run.as_ref().map(|it| values(it.actions.len(), &report.values));
            writeln!(out);
            liveness::print_lasso(out, lasso, protocol(mutant), &at_end.unwrap_or_default());
        } else if let Some(trace) = &report.run {
            let replay =
                replay(trace, mutant).map_err(|it| Error::unusable(&report.config, &it))?;
            print_run(out, report, violating(&replay));
        } else {
            continue;
        }
        // The ending says what to do with the trace of a violation.
        if report.verdict != Verdict::Violated {
            out.print(&traces.how_to_replay(report.trace.as_deref()));
        }
    }
    Ok(())
}

fn print_run(out: &mut Output, report: &QueryReport, run: Run) {
    let (steps, legend) = (run.steps.len(), no_op_legend(&run));
    let is_violated = report.verdict == Verdict::Violated;
    if is_violated && steps > 0 {
        let table = table(run, terminal_width(), out.has_colours());
        writeln!(out, "\n{table}");
    }
    out.print(&values(steps, &report.values));
    if is_violated {
        out.print(&legend);
    }
}

pub fn headline(report: &QueryReport) -> String {
    let QueryReport { config, query, verdict, reason, .. } = report;
    let plain = match (query.kind, verdict) {
        (_, Verdict::Incomplete) => "is undecided, because not every state was visited",
        (_, Verdict::Violated) => "is VIOLATED",
        (Kind::Invariant | Kind::Liveness, Verdict::Holds) => "HOLDS",
        (Kind::Invariant | Kind::Liveness, Verdict::Vacuous) => "is VACUOUS",
        (_, Verdict::Holds) => "is REACHABLE",
        (_, Verdict::Vacuous) => "is UNREACHABLE",
    };
    let of_liveness = report.liveness.as_ref().map(|it| liveness::result(it, *verdict));
    let result = of_liveness.as_deref().unwrap_or(plain);
    let reason = reason.as_ref().filter(|_| *verdict == Verdict::Vacuous);
    let reason = reason.map_or_default(|it| format!(": {it}"));
    let subject =
        if *verdict == Verdict::Violated { format!("`{}`", query.text) } else { name(query) };
    format!("{config}: {subject} {result}{reason}.")
}

/// Returns the name of a query, or its text if it has no name.
pub fn name(query: &Query) -> String {
    query.name.clone().unwrap_or_else(|| format!("`{}`", query.text))
}

/// Formats the values of a query's expressions after this many steps of a run.
pub fn values(steps: usize, values: &[String]) -> String {
    let moment = match steps {
        0 => "In the initial state".to_owned(),
        last => format!("After step {last}"),
    };
    let separator = if values.is_empty() { "" } else { ": " };
    wrap(&format!("{moment}{separator}{}.", values.join(", ")), "    ") + "\n"
}

/// Returns the mutant if there is one, and otherwise raft-core.
pub fn protocol(mutant: Option<&Mutant>) -> &dyn Protocol {
    mutant.map_or(&Paper as &dyn Protocol, |it| it)
}

pub fn replay(trace: &ClusterTrace, mutant: Option<&Mutant>) -> Result<Replay, ReplayError> {
    match mutant {
        Some(mutant) => Replay::run_of_mutant(mutant, &trace.settings, &trace.actions),
        None => Replay::run(&trace.settings, &trace.actions),
    }
}

/// Converts a replay into a run whose last step is marked as the violation, for printing as a table.
pub fn violating(replay: &Replay) -> Run {
    let mut run = Run::from(replay);
    run.violation = run.steps.len().checked_sub(1).map(|last| (last, PropertySet::default()));
    run.contradicted = None;
    run
}

fn kind(query: &Query) -> &'static str {
    match query.kind {
        Kind::Invariant => "invariant",
        Kind::Liveness => "liveness",
        _ => "reachable",
    }
}

/// Returns a message with the verdict VACUOUS for each kind of action that the configuration's bounds allow but that
/// never occurred in the search.
pub fn idle_actions(Report { summary, idle_actions, .. }: &Report) -> impl Iterator<Item = String> {
    idle_actions.iter().map(|it| format!("{} is VACUOUS, because {it}.", summary.name))
}
