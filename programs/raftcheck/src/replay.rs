//! `raftcheck replay`: replays a trace, step by step.

use std::path::Path;

use raft_checker::evidence::mutants::Mutant;
use raft_checker::fair_runs::Fairness;
use raft_checker::query::{self, Query};
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::Replay;
use raft_checker::runs::{explanation, trace_file};
use raft_cli::file_kind::{Kind, mistaken};
use raft_cli::output::Output;
use raft_cli::text::printable;
use raft_driver::parts::LEASE_IS_NOT_JUDGED;
use raft_driver::{Driver as _, Pipe, ReplayError, Style, Trace, TraceError};
use raft_hunt::Script;
use raft_support::text_width::wrap;
use raft_tla::counterexample::{Counterexample, is_of_tlc};
use raft_trace::{ClusterTrace, LassoMarks, Subject};
use raft_verify_clusters::counterexample::ExplainedRun;
use raft_verify_clusters::{liveness, queries};
use raft_view::exit_code::Exit;
use raft_view::table::table;

use crate::args::ReplayArgs;
use crate::drawing::{Drawing, Files};
use crate::failure::{Failure, refuse_without_effect};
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
    let replayer = Replayer { args, files, mutant };
    let (replay, protocol) = (replayer.replay(&trace)?, queries::protocol(mutant));
    let query = Query::of_subject(&subject).map(|(kind, text)| {
        Query::parse(kind, text, trace.settings.servers).map_err(|error| Failure::Query {
            source_name: "the trace's invariant",
            text: text.to_owned(),
            error,
        })
    });
    let query = query.transpose()?;
    if let Some(marks) = subject.lasso {
        match replayer.check_lasso(&trace, &replay, marks, query.as_ref()) {
            Ok(lasso) => return replayer.show_lasso(out, &lasso, query.as_ref()),
            Err(reason) => {
                let note = format!("{}. It is replayed as an ordinary trace.", printable(&reason));
                writeln!(out, "{}\n", wrap(&note, ""));
            }
        }
    }
    if let Some(query) = &query
        && replayer.show_violated_query(out, &trace, query)?
    {
        return Ok(Exit::Violated);
    }
    let run = ExplainedRun::new(&trace, &replay, protocol, None);
    if let Some(lasso) = run.lasso() {
        return replayer.show_lasso(out, lasso, None);
    }
    Drawing::of_replay(&replay, &trace.about).write(files)?;
    writeln!(out, "{}\n", printable(&trace.about));
    run.print(out, args.table.width());
    if violates_built_in_property(&replay) {
        return Ok(Exit::Violated);
    }
    if let Some(divergence) = divergence {
        writeln!(out, "DIFFERENT: {divergence}");
        return Ok(Exit::Diverged);
    }
    writeln!(out, "{} steps, and nothing is violated.", replay.steps.len());
    Ok(Exit::Fine)
}

fn violates_built_in_property(replay: &Replay) -> bool {
    replay.violation().is_some() || !replay.broken_in_last_state().is_empty()
}

/// Replays and shows traces of raft-core, or of a mutant.
struct Replayer<'a> {
    args: &'a ReplayArgs,
    files: &'a Files,
    mutant: Option<&'a Mutant>,
}

impl Replayer<'_> {
    fn replay(&self, trace: &ClusterTrace) -> Result<Replay, Failure> {
        queries::replay(trace, self.mutant).map_err(|source| Failure::NotReplayed {
            path: self.args.trace.path().to_owned(),
            source,
        })
    }

    /// Checks the claim of a file's marks. The error is a sentence without a full stop.
    fn check_lasso(
        &self,
        trace: &ClusterTrace,
        replay: &Replay,
        marks: LassoMarks,
        query: Option<&Query>,
    ) -> Result<Lasso, String> {
        const NO_LASSO: &str = "The trace is not, or is no longer, a fair lasso";
        if query.is_some_and(|it| it.kind != query::Kind::Liveness) {
            return Err(format!("{NO_LASSO}: it is about an invariant"));
        }
        let protocol = queries::protocol(self.mutant);
        let lasso = Lasso::check(trace.clone(), marks, query, protocol)
            .map_err(|error| format!("{NO_LASSO}: {error}"))?;
        // The check of a query with a mutant skips the built-in properties.
        let has_built_in = self.mutant.is_none() || query.is_none();
        let is_violated = || {
            (has_built_in && violates_built_in_property(replay))
                || query.is_some_and(|it| it.first_evidence(trace, protocol).is_some())
        };
        if !lasso.marks.is_violation && is_violated() {
            let reason = "The trace is marked as harmless, but it violates a property under the default fairness";
            return Err(reason.to_owned());
        }
        Ok(lasso)
    }

    /// Shows a lasso of a liveness query, or of `can-recover` if there is no query.
    fn show_lasso(
        &self,
        out: &mut Output,
        lasso: &Lasso,
        query: Option<&Query>,
    ) -> Result<Exit, Failure> {
        let (protocol, width) = (queries::protocol(self.mutant), self.args.table.width());
        let (stem, is_violation) = (liveness::stem(lasso), lasso.marks.is_violation);
        let (run, verdict, rules) = if query.is_none() && is_violation {
            let replay = self.replay(&stem)?;
            let run = ExplainedRun::new(&stem, &replay, protocol, Some(lasso));
            (run.run(), run.explanation(width), explanation::explain_asked_rules(&replay, width))
        } else {
            let property = query.map_or_else(
                || "can-recover".to_owned(),
                |it| format!("The liveness property `{}`", it.text),
            );
            let result = if is_violation {
                "is VIOLATED"
            } else {
                "holds with probability 1 only: not in this fair run"
            };
            let headline = wrap(&format!("{property} {result}."), "");
            let evidence =
                query.filter(|_| is_violation).and_then(|it| it.first_evidence(&stem, protocol));
            let values = evidence.map_or_default(|it| queries::values(it.step, &it.values));
            let verdict = format!("{headline}\n{values}{}", lasso.explain(width));
            (lasso.run(protocol), verdict, String::new())
        };
        let (about, legend) = (&lasso.trace.about, queries::no_op_legend(&run));
        let table = table(run.clone(), width, out.has_colours());
        out.print(&format!("{}\n\n{table}\n{verdict}{legend}{rules}", printable(about)));
        let replay = self.replay(&lasso.trace)?;
        let drawing = Drawing::of_replay(&replay, about);
        drawing.with_violation(run, verdict, Vec::new()).write(self.files)?;
        Ok(if is_violation { Exit::Violated } else { Exit::Fine })
    }

    /// Shows a trace up to the first step that violates a query, with a lasso after it for a liveness query. Returns
    /// false if there is no such step.
    fn show_violated_query(
        &self,
        out: &mut Output,
        trace: &ClusterTrace,
        query: &Query,
    ) -> Result<bool, Failure> {
        let protocol = queries::protocol(self.mutant);
        let Some(evidence) = query.first_evidence(trace, protocol) else { return Ok(false) };
        let mut stem = trace.clone();
        stem.actions.truncate(evidence.step);
        let is_liveness = query.kind == query::Kind::Liveness;
        if is_liveness
            && let Some(lasso) = Lasso::find(&stem, Some(query), protocol, Fairness::default())
        {
            return self.show_lasso(out, &lasso, Some(query)).map(|_| true);
        }
        let what = if is_liveness { "liveness property" } else { "invariant" };
        let headline = wrap(&format!("The {what} `{}` is VIOLATED.", query.text), "");
        let verdict = format!("{headline}\n{}", queries::values(evidence.step, &evidence.values));
        let replay = self.replay(&stem)?;
        let run = queries::violating(&replay);
        let table = table(run.clone(), self.args.table.width(), out.has_colours());
        out.print(&format!("{table}\n{verdict}{}", queries::no_op_legend(&run)));
        let drawing = Drawing::of_replay(&replay, &trace.about);
        drawing.with_violation(run, verdict, evidence.entries).write(self.files)?;
        Ok(true)
    }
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
