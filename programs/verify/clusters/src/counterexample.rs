//! Prints counterexamples, and saves them as trace files that `raftcheck replay` can read.

use std::path::{Path, PathBuf};

use raft_checker::evidence::mutants::Mutant;
use raft_checker::runs::corpus::EXTENSION;
use raft_checker::runs::replay::Replay;
use raft_checker::runs::{explanation, trace_file};
use raft_cli::file::{FileError, probe_folder, write_numbered};
use raft_cli::options::shell_word;
use raft_cli::output::Output;
use raft_core::{Paper, Rule};
use raft_support::text_width;
use raft_trace::{ClusterTrace, Settings, Subject};
use raft_view::properties::Property;
use raft_view::protocol::Protocol;
use raft_view::table::table;
use raft_view::verdict::{Network, Report};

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

    /// Returns a hint with the command that turns the trace at `path` into a regression test.
    pub(crate) fn how_to_keep(&self, path: &str) -> String {
        format!(
            "To keep it as a regression test:\n    {} keep {}\n",
            self.program,
            shell_word(path)
        )
    }

    /// Saves the report's counterexample, if it has one, in a new file. Existing files are never overwritten.
    pub fn store(&self, report: &mut Report) -> Result<(), FileError> {
        let Some(violation) = &report.violation else { return Ok(()) };
        let text = trace_file::to_bytes(&violation.trace, Subject::default());
        self.store_text(&report.name.clone(), &text, report)
    }

    /// Saves a counterexample for raft-core or for a mutant (raft-core with an injected bug). Returns a hint with the
    /// commands that replay the counterexample and store it as a regression test.
    pub fn store_and_advise(
        &self,
        name: &str,
        trace: &ClusterTrace,
        mutant: Option<&Mutant>,
    ) -> Result<String, FileError> {
        let mut subject = Subject::default();
        subject.mutant = mutant.map(|it| it.id.clone());
        let Some(path) = self.store_file(name, EXTENSION, &trace_file::to_bytes(trace, subject))?
        else {
            return Ok(self.excuse().unwrap_or_default() + "\n");
        };
        let path = path.to_string_lossy();
        let replay =
            format!("To replay the counterexample:\n    raftcheck replay {}\n", shell_word(&path));
        Ok(replay + &self.how_to_keep(&path))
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
        Some(format!("No trace was saved: {error}. Choose a writable directory with --traces."))
    }

    /// Saves a serialized trace in a file named after `name` and the violated property, and records the path in the
    /// report.
    pub fn store_text(
        &self,
        name: &str,
        text: &[u8],
        report: &mut Report,
    ) -> Result<(), FileError> {
        let (Ok(folder), Some(property)) = (&self.folder, report.property) else { return Ok(()) };
        let path = write_numbered(folder, &format!("{name}-{}", property.name()), EXTENSION, text)?;
        report.trace = Some(path.display().to_string());
        Ok(())
    }
}

/// Prints one counterexample in full: the shortest among the most severe violations. Then lists the other violations,
/// and the Raft rules that no explored step evaluated, because the change under test may have deleted such a rule.
pub fn print(
    out: &mut Output,
    reports: &[Report],
    traces: &Traces,
    by_name: &dyn Fn(&str) -> Option<String>,
) {
    let violated = || reports.iter().filter(|report| report.property.is_some());
    let steps = |report: &&Report| {
        report.violation.as_ref().map_or(usize::MAX, |violation| violation.trace.actions.len())
    };
    let order = |report: &&Report| (report.property.map(severity), steps(report));
    let Some(shortest) = violated().min_by_key(order) else {
        return;
    };
    print_run(out, shortest, by_name);
    out.print(&shortest.trace.as_ref().map(|it| traces.how_to_keep(it)).unwrap_or_default());
    if let Some(excuse) = traces.excuse() {
        writeln!(out, "\n{excuse}");
    }
    let others: Vec<&Report> = violated().filter(|other| !std::ptr::eq(*other, shortest)).collect();
    if !others.is_empty() {
        writeln!(out, "\nViolations in other configurations:");
    }
    for report in others {
        let property = report.property.map_or("?", Property::name);
        let trace = report.trace.as_deref().unwrap_or("without a trace");
        writeln!(out, "    {property}, {} steps: {trace}", steps(&report));
    }
    print_never_asked(out, reports);
}

/// Ranks a violated property; a lower number is more severe. The safety properties of the paper's Figure 3 come first,
/// then the invariants that support them, then the recovery properties.
fn severity(property: Property) -> u8 {
    match property {
        Property::ElectionSafety
        | Property::LeaderAppendOnly
        | Property::LogMatching
        | Property::LeaderCompleteness
        | Property::StateMachineSafety => 0,
        Property::CanRecover | Property::RecoversOnAnyGraph => 2,
        _ => 1,
    }
}

fn print_never_asked(out: &mut Output, reports: &[Report]) {
    let known: Option<Vec<_>> = reports.iter().map(|report| report.rules_asked.as_ref()).collect();
    let Some(known) = known else { return };
    let asked = |rule: &Rule| known.iter().any(|asked| asked.contains(rule));
    let never: Vec<Rule> = Rule::ALL.iter().copied().filter(|rule| !asked(rule)).collect();
    if never.is_empty() {
        writeln!(
            out,
            "\nEvery Raft rule was evaluated in some explored step, so no rule is missing entirely."
        );
        return;
    }
    writeln!(out, "\nRules that no explored step evaluated:");
    for rule in never {
        writeln!(out, "    {}  ({})", rule.name(), rule.text().source);
        writeln!(out, "{}", text_width::wrap(rule.text().sentence, "        "));
    }
}

fn print_run(out: &mut Output, report: &Report, by_name: &dyn Fn(&str) -> Option<String>) {
    writeln!(out, "\n{} is VIOLATED", report.name);
    let Some(violation) = &report.violation else {
        writeln!(out, "    The search stopped before a trace was built; rerun with higher limits.");
        return;
    };
    match (violation.shortest, report.network) {
        (true, _) => {}
        (false, Network::Any) if report.server_tuples.is_some() => writeln!(
            out,
            "    The counterexample exceeds the configuration's network bounds. No step can be removed\n    from \
             it, but a shorter counterexample may exist."
        ),
        (false, _) => writeln!(out, "    A shorter counterexample may exist."),
    }
    writeln!(out);
    match Replay::run(&violation.trace.settings, &violation.trace.actions) {
        Ok(replay) => {
            show(out, &replay, (&violation.trace.settings, &Paper), text_width::terminal_width());
        }
        Err(error) => {
            writeln!(out, "    Cannot replay the trace: {error}. Please report this bug.");
        }
    }
    for property in &report.also_broken {
        writeln!(out, "Also violated along the way: {}", property.name());
    }
    if let Some(trace) = &report.trace {
        let trace = shell_word(trace);
        writeln!(out, "\nTo inspect the counterexample:");
        writeln!(out, "    raftcheck replay {trace}");
        writeln!(out, "    raftcheck replay {trace} --svg run.svg");
        if let Some(config) = by_name(&report.name) {
            writeln!(out, "    raftcheck step-through {config}");
        }
    }
}

/// The cluster settings of a run, and the implementation (raft-core, or a mutant with an injected bug) that its servers
/// execute.
pub type Servers<'a> = (&'a Settings, &'a dyn Protocol);

/// Prints a run as a table of at most `width` columns, followed by an explanation of its violation, if any, and the
/// Raft rules that were evaluated.
pub fn show(out: &mut Output, replay: &Replay, servers: Servers<'_>, width: usize) {
    show_without_rules(out, replay, servers, width);
    out.print(&explanation::explain_asked_rules(replay, width));
}

/// Like [`show`], but omits the list of evaluated Raft rules.
pub fn show_without_rules(
    out: &mut Output,
    replay: &Replay,
    (settings, protocol): Servers<'_>,
    width: usize,
) {
    if !replay.steps.is_empty() {
        writeln!(out, "{}", table(replay, width, out.has_colours()));
    }
    out.print(&explanation::explain_clauses(replay, settings, protocol, width));
}
