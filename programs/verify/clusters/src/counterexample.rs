//! Prints counterexamples, and saves them as trace files that `raftcheck replay` can read.

use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use raft_checker::check::Report;
use raft_checker::evidence::damage::Harm;
use raft_checker::evidence::mutants::Mutant;
use raft_checker::evidence::symptoms::Symptom;
use raft_checker::fair_runs::Fairness;
use raft_checker::runs::cause::Cause;
use raft_checker::runs::corpus::EXTENSION;
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::Replay;
use raft_checker::runs::{explanation, trace_file};
use raft_cli::file::{FileError, probe_folder, write_numbered};
use raft_cli::options::shell_word;
use raft_cli::output::Output;
use raft_core::Paper;
use raft_support::text_width;
use raft_trace::{ClusterTrace, Subject};
use raft_verify::claims::paragraph;
use raft_view::ending::figure_3;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;
use raft_view::run::Run;
use raft_view::table::table;
use raft_view::verdict::{Summary, Verdict};

use crate::liveness;

/// The directory in which counterexample traces are saved, or the error that makes it unusable.
pub struct Traces {
    folder: Result<PathBuf, FileError>,
    /// The program to name when suggesting the `keep` subcommand, which stores a trace as a regression test:
    /// `raftcheck` or `cargo verify`.
    program: &'static str,
}

impl Traces {
    /// Checks that the trace directory is writable, so that the user learns of a problem before a long search. An
    /// unwritable directory is an error only if the user chose it. If the default directory is unwritable,
    /// counterexamples are printed but not saved.
    pub fn open(named: Option<&Path>) -> Result<Traces, FileError> {
        let folder = named.unwrap_or(Path::new(trace_file::FOLDER));
        match probe_folder(folder) {
            Err(error) if named.is_some() => Err(error),
            probed => {
                Ok(Traces { folder: probed.map(|()| folder.to_owned()), program: "raftcheck" })
            }
        }
    }

    /// Makes the printed hints name `program` instead of `raftcheck`.
    pub(crate) fn of_program(self, program: &'static str) -> Traces {
        Traces { program, ..self }
    }

    /// Returns the lines that say what to do with the trace at `path`, or why none was saved. The commands are not wrapped, so that
    /// they can be copied.
    pub fn advice(&self, path: Option<&str>, is_violation: bool) -> String {
        let Some(path) = path.map(shell_word) else {
            return self.excuse().map_or_default(|it| text_width::wrap(&it, "  ") + "\n");
        };
        let keep = format!("  Keep it as a regression test: {} keep {path}\n", self.program);
        format!("  Next: raftcheck replay {path}\n  In a browser: raftcheck step-through {path}\n")
            + if is_violation { &keep } else { "" }
    }

    /// Returns an indented line with the command that replays the trace at `path`, or with the reason why no trace was
    /// saved.
    pub(crate) fn how_to_replay(&self, path: Option<&str>) -> String {
        let command = path.map(|it| {
            format!("raftcheck replay {}    # --html run.html writes a page", shell_word(it))
        });
        command.or_else(|| self.excuse()).map_or_default(|line| format!("    {line}\n"))
    }

    /// Saves the report's counterexample, if it has one, in a new file. Existing files are never overwritten. A violation
    /// of `can-recover` is saved as a lasso.
    pub fn store(
        &self,
        Report { summary: report, recovery, .. }: &mut Report,
    ) -> Result<(), FileError> {
        let Some(violation) = &report.violation else { return Ok(()) };
        let (name, stem) = (report.name.clone(), &violation.trace);
        let mut recovery =
            recovery.as_mut().filter(|_| report.property == Some(Property::CanRecover));
        // A distributed or checkpointed search returns only the stem.
        if let Some(recovery) = recovery.as_deref_mut().filter(|it| it.lasso.is_none()) {
            recovery.lasso = Lasso::find(stem, None, &Paper, recovery.fairness);
        }
        let text = match recovery.as_ref().and_then(|it| it.lasso.as_ref()) {
            Some(lasso) => lasso.to_bytes(Subject::default()),
            None => trace_file::to_bytes(stem, Subject::default()),
        };
        self.store_text(&name, &text, report)?;
        if let Some(recovery) = recovery {
            recovery.trace.clone_from(&report.trace);
        }
        Ok(())
    }

    /// Saves a run of raft-core or of a mutant (raft-core with an injected bug). Returns a hint with the command that replays
    /// it and, if the run violates a property, with the command that keeps it as a regression test.
    pub fn store_and_advise(
        &self,
        name: &str,
        run: &ExplainedRun<'_>,
        mutant: Option<&Mutant>,
    ) -> Result<String, FileError> {
        let mut subject = Subject::default();
        subject.mutant = mutant.map(|it| it.id.clone());
        let path = self.store_file(name, EXTENSION, &run.to_bytes(subject))?;
        let is_violation = run.lasso.is_some() || run.replay.violation().is_some();
        Ok(self.advice(path.as_deref().and_then(Path::to_str), is_violation))
    }

    /// Writes `text` to a new file in the trace directory and returns its path, or `None` if the directory is unusable.
    pub fn store_file(
        &self,
        name: &str,
        extension: &str,
        text: &[u8],
    ) -> Result<Option<PathBuf>, FileError> {
        self.folder().map(|folder| write_numbered(folder, name, extension, text)).transpose()
    }

    /// Returns the trace directory, or `None` if it is unusable.
    pub fn folder(&self) -> Option<&Path> {
        self.folder.as_deref().ok()
    }

    /// Returns a message that explains why traces cannot be saved, or `None` if they can.
    pub fn excuse(&self) -> Option<String> {
        let error = self.folder.as_ref().err()?;
        Some(format!(
            "No trace was saved: {error}. Run it in a writable directory, or use `raftcheck check --traces`."
        ))
    }

    /// Saves a serialized trace in a file named after `name` and the violated property, and records the path in the
    /// report.
    pub fn store_text(
        &self,
        name: &str,
        text: &[u8],
        report: &mut Summary,
    ) -> Result<(), FileError> {
        let (Ok(folder), Some(property)) = (&self.folder, report.property) else { return Ok(()) };
        let path = write_numbered(folder, &format!("{name}-{}", property.name()), EXTENSION, text)?;
        report.trace = Some(path.display().to_string());
        Ok(())
    }
}

/// Returns the first report with the most severe violation of a built-in property.
pub(crate) fn worst(reports: &[Report]) -> Option<&Report> {
    let violated = reports.iter().filter(|it| it.summary.property.is_some());
    violated.min_by_key(|it| it.summary.property.map(severity))
}

/// Says what a check has found when it went on after a violation that spares Figure 3.
fn without_harm(report: &Report) -> Option<String> {
    let went_on = report.without_auxiliary.and_then(|verdict| match verdict {
        Verdict::Violated => None,
        Verdict::Holds | Verdict::Vacuous => {
            Some("Figure 3 holds within these bounds, and no client is harmed")
        }
        Verdict::Incomplete => {
            Some("it found no harm to Figure 3 or to a client, but did not finish")
        }
    });
    let went_on = went_on.map(|it| {
        format!("This is an auxiliary invariant, so the check went on without those: {it}.")
    });
    let Some((except, verdict)) = report.needed_except else {
        return went_on.map(|it| paragraph(&it));
    };
    let advice = match verdict {
        Verdict::Holds => "If your variant means to break these properties, all others hold with:",
        _ => "If your variant means to break these properties, leave them out. Others may follow:",
    };
    let names = except.iter().map(|it| format!("\"{}\"", it.name())).join(", ");
    // The line is not wrapped, so that it can be copied.
    Some(
        paragraph(&went_on.iter().map(String::as_str).chain([advice]).join(" "))
            + &format!("    except = [{names}]\n"),
    )
}

/// Ranks a violated property; a lower rank is more severe. The safety properties of the paper's Figure 3 come first,
/// then what clients feel, then the auxiliary invariants.
fn severity(property: Property) -> (Harm, bool) {
    (Harm::of(property), !figure_3().contains(&property))
}

/// Prints the counterexample to a built-in property. If `lists_rules`, it adds the rules that its last step evaluates.
pub(crate) fn print(out: &mut Output, whole: &Report, lists_rules: bool) {
    let report = &whole.summary;
    writeln!(out, "\n{} is VIOLATED", report.name);
    let Some(violation) = &report.violation else {
        writeln!(out, "    The search stopped before a trace was built; rerun with higher limits.");
        return;
    };
    writeln!(
        out,
        "{}",
        if violation.shortest { "" } else { "    A shorter counterexample may exist.\n" }
    );
    let recovery =
        whole.recovery.as_ref().filter(|_| report.property == Some(Property::CanRecover));
    let lasso = recovery.and_then(|it| it.lasso.as_ref());
    let trace = lasso.map_or_else(|| violation.trace.clone(), liveness::stem);
    match Replay::run(&trace.settings, &trace.actions) {
        Ok(replay) => {
            let run = ExplainedRun::new(&trace, &replay, &Paper, lasso);
            let print =
                if lists_rules { ExplainedRun::print } else { ExplainedRun::print_without_rules };
            print(&run, out, text_width::terminal_width());
        }
        Err(error) => {
            writeln!(out, "    Cannot replay the trace: {error}. Please report this bug.");
        }
    }
    if !report.also_broken.is_empty() {
        let names = report.also_broken.iter().map(|it| it.name()).join(", ");
        writeln!(
            out,
            "{}",
            text_width::wrap(&format!("Also violated along the way: {names}."), "")
        );
    }
    out.print(&without_harm(whole).unwrap_or_default());
}

/// A run of raft-core or of a mutant, ready to be printed or saved. If it violates `can-recover`, it is the stem of a
/// lasso, and the whole lasso is shown.
pub struct ExplainedRun<'a> {
    trace: &'a ClusterTrace,
    replay: &'a Replay,
    protocol: &'a dyn Protocol,
    lasso: Option<Lasso>,
    symptom: Option<&'a Symptom>,
    cause: Option<Cause>,
}

impl<'a> ExplainedRun<'a> {
    /// `replay` must be the replay of `trace` under `protocol`. `lasso` is a counterexample to `can-recover` with that
    /// stem. If it is `None` and the run violates `can-recover`, a lasso is searched for.
    pub fn new(
        trace: &'a ClusterTrace,
        replay: &'a Replay,
        protocol: &'a dyn Protocol,
        lasso: Option<&Lasso>,
    ) -> ExplainedRun<'a> {
        let lasso = match lasso {
            None if is_stuck(replay) => Lasso::find(trace, None, protocol, Fairness::default()),
            known => known.cloned(),
        };
        let fails = lasso.is_some() || replay.violation().is_some();
        let mut failing = lasso.as_ref().map_or(trace, |it| &it.trace).clone();
        if let Some((last, _)) = replay.violation().filter(|_| lasso.is_none()) {
            failing.actions.truncate(last + 1);
        }
        let cause = fails.then(|| Cause::of(&failing, protocol)).flatten();
        ExplainedRun { trace, replay, protocol, lasso, symptom: None, cause }
    }

    /// Shows the harm of the last steps in the place of any violation.
    pub(crate) fn with_symptom(self, symptom: &'a Symptom) -> ExplainedRun<'a> {
        let cause = Cause::of(self.trace, self.protocol);
        ExplainedRun { lasso: None, symptom: Some(symptom), cause, ..self }
    }

    /// Returns the first step of a symptom that repeats for ever, counted from 0.
    fn loop_of(&self, symptom: &Symptom) -> Option<usize> {
        symptom.is_loop.then(|| self.trace.actions.len() - symptom.steps.len())
    }

    /// Returns the first of the violated properties, if any.
    pub fn violated(&self) -> Option<Property> {
        let broken =
            self.replay.violation().map_or_else(|| self.replay.broken_in_last_state(), |it| it.1);
        let of_lasso = self.lasso.as_ref().map(|_| Property::CanRecover);
        broken.iter().next().or(of_lasso).filter(|_| self.symptom.is_none())
    }

    /// Returns the lasso, if the run violates `can-recover`.
    pub fn lasso(&self) -> Option<&Lasso> {
        self.lasso.as_ref()
    }

    /// Returns the run for tables and diagrams.
    pub fn run(&self) -> Run {
        let mut run = self.run_with_harm();
        run.also_wrong.extend(self.cause.iter().flat_map(|it| &it.wrong_steps));
        run
    }

    fn run_with_harm(&self) -> Run {
        let Some(lasso) = &self.lasso else {
            let mut run = Run::from(self.replay);
            if let Some(symptom) = self.symptom {
                run.loop_start = self.loop_of(symptom);
                let last = (run.steps.len() - 1, PropertySet::default());
                (run.violation, run.contradicted) = ((!symptom.is_loop).then_some(last), None);
            }
            return run;
        };
        let mut run = lasso.run(self.protocol);
        let can_recover: PropertySet = [Property::CanRecover].into_iter().collect();
        let end_of_stem = self.replay.steps.len().checked_sub(1).map(|last| (last, can_recover));
        run.violation = self.replay.violation().or(end_of_stem);
        run.contradicted = self.replay.contradicted();
        run
    }

    /// Explains the violation and its cause, if there is one.
    pub fn explanation(&self, width: usize) -> String {
        let cause = self.cause.as_ref().map(|it| format!("> {}", it.sentences()));
        self.explain_harm(width)
            + &cause.map_or_default(|it| text_width::wrap_to(&it, "", width) + "\n")
    }

    fn explain_harm(&self, width: usize) -> String {
        let ExplainedRun { trace, replay, protocol, .. } = *self;
        if let Some(symptom) = self.symptom {
            let steps = trace.actions.len();
            let repeats = self
                .loop_of(symptom)
                .map_or_default(|it| format!("Steps {} to {steps} repeat for ever. ", it + 1));
            return text_width::wrap_to(&format!("X {repeats}{}", symptom.description), "", width)
                + "\n";
        }
        let mut text = explanation::explain_clauses(replay, &trace.settings, protocol, width);
        let Some(lasso) = &self.lasso else { return text };
        // A replay assumes the default fairness, under which a loop that random timers leave may be no violation.
        if !is_stuck(replay) {
            let when = match replay.steps.len() {
                0 => "in the initial state".to_owned(),
                last => format!("at step {last}"),
            };
            let sentence = text_width::wrap_to(Property::CanRecover.sentence(), "    ", width);
            text = format!("{text}X can-recover is violated {when}.\n{sentence}\n");
        }
        text + &lasso.explain(width)
    }

    /// Prints the run as a table of at most `width` columns, followed by an explanation of its violation, if any, and the
    /// Raft rules that were evaluated.
    pub fn print(&self, out: &mut Output, width: usize) {
        self.print_without_rules(out, width);
        // The last step before the faults end says nothing about the cause of a loop.
        if self.lasso.is_none() {
            out.print(&explanation::explain_asked_rules(self.replay, width));
        }
    }

    /// Like [`print`](ExplainedRun::print), but omits the list of evaluated Raft rules.
    pub(crate) fn print_without_rules(&self, out: &mut Output, width: usize) {
        let run = self.run();
        if !run.steps.is_empty() {
            let table = table(run, width, out.has_colours());
            writeln!(out, "{table}");
        }
        out.print(&self.explanation(width));
    }

    fn to_bytes(&self, subject: Subject) -> Vec<u8> {
        match &self.lasso {
            Some(lasso) => lasso.to_bytes(subject),
            None => trace_file::to_bytes(self.trace, subject),
        }
    }
}

/// Returns whether `can-recover` is among the violations that a replay reports. It is not after a violation of safety.
fn is_stuck(replay: &Replay) -> bool {
    let broken = replay.violation().map_or_else(|| replay.broken_in_last_state(), |it| it.1);
    broken.contains(Property::CanRecover)
}
