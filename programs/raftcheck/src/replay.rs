//! `raftcheck replay`: replays a trace, step by step.

use std::path::Path;

use raft_checker::query::Query;
use raft_checker::runs::trace_file;
use raft_cli::file_kind::{Kind, mistaken};
use raft_cli::output::Output;
use raft_cli::text::printable;
use raft_driver::parts::LEASE_IS_NOT_JUDGED;
use raft_driver::{Driver as _, Pipe, ReplayError, Style, Trace, TraceError};
use raft_hunt::Script;
use raft_support::text_width::wrap;
use raft_tla::counterexample::{Counterexample, is_of_tlc};
use raft_trace::Subject;
use raft_verify_clusters::queries::no_op_legend;
use raft_view::exit_code::Exit;
use raft_view::table::table;

use crate::args::ReplayArgs;
use crate::drawing::{Drawing, Files};
use crate::failure::{Failure, refuse_without_effect};
use crate::judged_run::{Judge, JudgedRun};
use crate::{mutants, scripts};

pub(crate) fn run(folder: Option<&Path>, args: &ReplayArgs) -> Result<Exit, Failure> {
    refuse_without_effect(folder.is_some(), "--configs", "on a trace")?;
    let (mut out, files) = Files::open(&args.diagrams, None)?;
    let path = args.trace.path().to_owned();
    let text = raft_cli::text::read(&path)
        .map_err(|error| Failure::Trace { path: path.clone(), source: error.into() })?;
    let exit = match (Trace::parse(&text), args.driver.pipe()) {
        (Err(TraceError::OtherKind), None)
            if Script::parse(&text).is_ok_and(|it| it.steps() > 0) =>
        {
            return Err(Failure::NoDriver { path });
        }
        (Err(TraceError::OtherKind), None) => on_raft_core(&text, args, &files, &mut out)?,
        (Ok(trace), Some((_, pipe))) => on_driver(&trace, &pipe, args, &files, &mut out)?,
        (Ok(_), None) => return Err(Failure::NoDriver { path }),
        (Err(TraceError::OtherKind), Some((_, pipe))) if trace_file::parse(&text).is_err() => {
            by_script(&scripts::parse(&path, &text)?, &pipe, args, &files, &mut out)?
        }
        (Err(source), _) => {
            let is_of_core = trace_file::parse(&text).is_ok();
            refuse_without_effect(is_of_core, "--driver", "on a trace of raft-core")?;
            let reason = mistaken(&text, Kind::DriverTrace).unwrap_or_else(|| source.to_string());
            return Err(Failure::Unusable { path, reason });
        }
    };
    out.finish()?;
    Ok(exit)
}

fn on_raft_core(
    text: &str,
    args: &ReplayArgs,
    files: &Files,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let path = || args.trace.path().to_owned();
    let Counterexample { trace, divergence } = match trace_file::parse(text) {
        Ok(trace) => Counterexample { trace, divergence: None },
        Err(_) if is_of_tlc(text) => raft_tla::counterexample::read(text)?,
        Err(source) => return Err(Failure::Trace { path: path(), source }),
    };
    let (subject, registry) =
        (Subject::of(text).unwrap_or_default(), raft_checker::evidence::mutants::all());
    let mutant = subject.mutant.as_ref().map(|id| mutants::find(&registry, id)).transpose()?;
    let query = Query::of_subject(&subject).map(|(kind, text)| {
        Query::parse(kind, text, trace.settings.servers).map_err(|error| Failure::Query {
            source_name: "the trace's invariant",
            text: text.to_owned(),
            error,
        })
    });
    let (queries, width) = (Vec::from_iter(query.transpose()?), args.table.width());
    let judged = Judge { mutant, queries: &queries, width }.judge(&trace, subject.lasso);
    let judged = judged.map_err(|source| Failure::NotReplayed { path: path(), source })?;
    Drawing::of_judged(&judged).write(files)?;
    let JudgedRun { run, notes, explanation, rules, violated, .. } = &judged;
    writeln!(out, "{}\n{notes}", printable(&trace.about));
    if !run.steps.is_empty() {
        writeln!(out, "{}", table(run.clone(), width, out.has_colours()));
    }
    if !explanation.is_empty() {
        writeln!(out, "{explanation}{}{rules}", no_op_legend(run));
    }
    if let Some(divergence) = divergence.filter(|_| violated.is_none()) {
        writeln!(out, "DIFFERENT: {divergence}");
        return Ok(Exit::Diverged);
    }
    writeln!(out, "{}", wrap(&judged.verdict(), ""));
    Ok(if violated.is_some() { Exit::Violated } else { Exit::Fine })
}

fn on_driver(
    trace: &Trace,
    pipe: &Pipe,
    args: &ReplayArgs,
    files: &Files,
    out: &mut Output,
) -> Result<Exit, Failure> {
    refuse_without_effect(args.diagrams.itf.is_some(), "--itf", "with --driver")?;
    let path = args.trace.path().to_owned();
    let run = raft_driver::replay(pipe, &trace.bounds, trace.except, &trace.actions);
    let run = run.map_err(|error| match error {
        ReplayError::Bounds(reason) => Failure::Unusable { path, reason },
        ReplayError::Driver(error) => Failure::Driver(error),
        ReplayError::NotPossible { step, reason } => Failure::OtherRun { path, step, reason },
        other => Failure::unusable(path, &other),
    })?;
    let drift = || pipe.connect().ok()?.offers().clock?.drift;
    let caveat = (trace.bounds.reads > 0 && drift().is_some()).then_some(LEASE_IS_NOT_JUDGED);
    Drawing::of_run(&run, &trace.name).with_caveat(caveat).write(files)?;
    if !trace.name.is_empty() {
        writeln!(out, "{}\n", wrap(&trace.name, ""));
    }
    out.print(&run.show(Style { width: args.table.width(), colours: out.has_colours() }));
    if let Some(caveat) = caveat {
        writeln!(out, "{}", wrap(caveat, ""));
    }
    Ok(if run.violation.is_some() || run.stuck.is_some() { Exit::Violated } else { Exit::Fine })
}

fn by_script(
    script: &Script,
    pipe: &Pipe,
    args: &ReplayArgs,
    files: &Files,
    out: &mut Output,
) -> Result<Exit, Failure> {
    refuse_without_effect(args.diagrams.itf.is_some(), "--itf", "with --driver")?;
    let replay = raft_hunt::replay(pipe, script)
        .map_err(|error| scripts::failure(args.trace.path(), error))?;
    let style = Style { width: args.table.width(), colours: out.has_colours() };
    let Some(worst) = replay.findings.first() else {
        let caveat = replay.is_cut_short.then_some(
            "INCOMPLETE: the last view (the state that the driver reports) hides the effect of its step, so later \
             steps and recovery were not checked. A view must show each entry before a snapshot replaces it, \
             and the state in which a server stops.",
        );
        Drawing::of_script(&replay).with_caveat(caveat).write(files)?;
        out.print(&replay.show(style));
        let Some(caveat) = caveat else { return Ok(Exit::Fine) };
        writeln!(out, "{}", wrap(caveat, ""));
        return Ok(Exit::Incomplete);
    };
    Drawing::of_finding(worst, &worst.headline()).write(files)?;
    out.print(&replay.show(style));
    Ok(Exit::Violated)
}
