//! Prints the results of user-defined queries (invariants, liveness and reachability), and saves their traces.

use raft_checker::check::{Checked, QueryReport};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::corpus::EXTENSION;
use raft_checker::runs::replay::{Replay, ReplayError};
use raft_cli::options::shell_word;
use raft_cli::output::Output;
use raft_core::{Paper, Payload};
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::ClusterTrace;
use raft_view::Viewed as _;
use raft_view::properties::PropertySet;
use raft_view::protocol::Protocol;
use raft_view::run::Run;
use raft_view::table::table;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::error::Error;

/// Saves the query's counterexample, or its example run to a reachable state, if there is one, in a new trace file, and
/// records the path in the report.
pub fn store(
    report: &mut QueryReport,
    mutant: Option<&Mutant>,
    traces: &Traces,
) -> Result<(), Error> {
    let Some(run) = &report.run else { return Ok(()) };
    let (mut subject, mut text) = (report.query.subject(), Vec::new());
    subject.mutant = mutant.map(|it| it.id.clone());
    run.write_with(subject, &mut text).expect("a vector takes everything");
    let path = traces.store_file(
        &format!("{}-{}", report.config, kind(&report.query)),
        EXTENSION,
        &text,
    )?;
    report.trace = path.map(|it| it.display().to_string());
    Ok(())
}

/// Prints each query with its verdict. A counterexample is printed step by step; for an example of a reachable state,
/// only the final values and the replay command are printed.
pub fn print(
    out: &mut Output,
    reports: &[QueryReport],
    mutant: Option<&Mutant>,
    traces: &Traces,
) -> Result<(), Error> {
    let mut follows_short_line = false;
    for report in reports {
        let is_short =
            report.query.name.is_some() && report.run.is_none() && report.notes.is_empty();
        let gap = if is_short && follows_short_line { "" } else { "\n" };
        follows_short_line = is_short;
        writeln!(out, "{gap}{}", wrap(&headline(report), ""));
        for note in &report.notes {
            writeln!(out, "{}", wrap(note, "    "));
        }
        let Some(trace) = &report.run else { continue };
        let replay = replay(trace, mutant).map_err(|it| Error::unusable(&report.config, &it))?;
        if report.verdict == Verdict::Violated && !replay.steps.is_empty() {
            let table = table(violating(&replay), terminal_width(), out.has_colours());
            writeln!(out, "\n{table}");
        }
        out.print(&values(&replay, &report.values));
        if report.verdict == Verdict::Violated {
            out.print(&no_op_legend(&replay));
            let protocol = mutant.map_or(&Paper as &dyn Protocol, |it| it);
            let stall = report.query.describe_stall(trace, protocol, terminal_width());
            out.print(&stall.map(|it| it + "\n").unwrap_or_default());
        }
        let command = report.trace.as_ref().map(|it| {
            format!("raftcheck replay {}    # --html run.html writes a page", shell_word(it))
        });
        if let Some(line) = command.or(traces.excuse()) {
            writeln!(out, "    {line}");
        }
        if let Some(path) = report.trace.as_ref().filter(|_| report.verdict == Verdict::Violated) {
            out.print(&traces.how_to_keep(path));
        }
    }
    Ok(())
}

pub fn headline(QueryReport { config, query, verdict, reason, .. }: &QueryReport) -> String {
    let result = match (query.kind, verdict) {
        (_, Verdict::Incomplete) => "is undecided, because not every state was visited",
        (_, Verdict::Violated) => "is VIOLATED",
        (Kind::Invariant | Kind::Liveness, Verdict::Holds) => "HOLDS",
        (Kind::Invariant | Kind::Liveness, Verdict::Vacuous) => "is VACUOUS",
        (_, Verdict::Holds) => "is REACHABLE",
        (_, Verdict::Vacuous) => "is UNREACHABLE",
    };
    let reason = reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
    let name = query.name.clone().filter(|_| *verdict != Verdict::Violated);
    let subject = name.unwrap_or_else(|| format!("`{}`", query.text));
    format!("{config}: {subject} {result}{reason}.")
}

/// Returns a legend for the first no-op entry in the final logs of a run, or an empty string if there is none. The
/// notation for a no-op entry could be mistaken for a negative number.
pub fn no_op_legend(replay: &Replay) -> String {
    let servers = &replay.steps.last().map_or(&replay.start, |it| &it.after).servers;
    let mut entries = servers.iter().flat_map(|it| it.view().log.entries.into_owned());
    entries.find(|it| it.payload == Payload::Noop).map_or_else(String::new, |it| {
        format!("    The entry -{0} is the no-op that the leader of term {0} appends.\n", it.term)
    })
}

/// Formats the values of a query's expressions in the final state of a run.
pub fn values(replay: &Replay, values: &[String]) -> String {
    let moment = match replay.steps.len() {
        0 => "In the initial state".to_owned(),
        last => format!("After step {last}"),
    };
    let separator = if values.is_empty() { "" } else { ": " };
    wrap(&format!("{moment}{separator}{}.", values.join(", ")), "    ") + "\n"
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
pub fn idle_actions(
    Checked { report, idle_actions, .. }: &Checked,
) -> impl Iterator<Item = String> {
    idle_actions.iter().map(|it| format!("{} is VACUOUS, because {it}.", report.name))
}
