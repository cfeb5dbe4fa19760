//! Shows a violation, and stores its run as a trace.

use std::path::{Path, PathBuf};

use raft_checker::runs::explanation;
use raft_checker::runs::replay::Replay;
use raft_cli::file::{FileError, probe_folder, write_new};
use raft_cli::options::shell_word;
use raft_cli::output::Output;
use raft_core::Rule;
use raft_support::text_width;
use raft_trace::ClusterTrace;
use raft_view::properties::Property;
use raft_view::table::table;
use raft_view::verdict::{Network, Report};

use crate::failure::Failure;

/// The folder for runs, if the user names none.
const FOLDER: &str = "raftcheck-traces";

/// The extension of a trace.
pub(crate) const TRACE: &str = "jsonl";

/// The folder in which runs of violations are stored, or the error if there is none.
pub(crate) struct Traces(Result<PathBuf, FileError>);

impl Traces {
    /// Checks before the search begins whether runs can be stored. A folder that the user has named
    /// has to be writable. If the usual folder is not writable, runs are shown but not stored.
    pub(crate) fn open(named: Option<&Path>) -> Result<Traces, Failure> {
        let folder = named.unwrap_or(Path::new(FOLDER));
        match probe_folder(folder) {
            Err(error) if named.is_some() => Err(error.into()),
            probed => Ok(Traces(probed.map(|()| folder.to_owned()))),
        }
    }

    /// Writes the run of a violation to a file of its own. It never overwrites a file.
    pub(crate) fn store(&self, report: &mut Report) -> Result<(), Failure> {
        let Some(violation) = &report.violation else { return Ok(()) };
        self.store_text(&report.name.clone(), &text_of(&violation.trace), report)
    }

    /// Writes a run to a file of its own, if runs are stored. Returns the path.
    pub(crate) fn store_trace(
        &self,
        name: &str,
        trace: &ClusterTrace,
    ) -> Result<Option<PathBuf>, Failure> {
        self.store_file(name, TRACE, &text_of(trace))
    }

    /// Does the same with any text.
    pub(crate) fn store_file(
        &self,
        name: &str,
        extension: &str,
        text: &[u8],
    ) -> Result<Option<PathBuf>, Failure> {
        self.folder().map(|folder| place(folder, name, extension, text)).transpose()
    }

    /// Returns the folder, if runs are stored.
    pub(crate) fn folder(&self) -> Option<&Path> {
        self.0.as_deref().ok()
    }

    /// Returns the reason why no runs are stored, if there is one.
    pub(crate) fn excuse(&self) -> Option<String> {
        let error = self.0.as_ref().err()?;
        Some(format!("No trace was saved: {error}. Choose a writable directory with --traces."))
    }

    /// Stores a trace under a name and the broken property, and notes its path in the report.
    pub(crate) fn store_text(
        &self,
        name: &str,
        text: &[u8],
        report: &mut Report,
    ) -> Result<(), Failure> {
        let (Ok(folder), Some(property)) = (&self.0, report.property) else { return Ok(()) };
        let path = place(folder, &format!("{name}-{}", property.name()), TRACE, text)?;
        report.trace = Some(path.display().to_string());
        Ok(())
    }
}

fn text_of(trace: &ClusterTrace) -> Vec<u8> {
    let mut text = Vec::new();
    trace.write(&mut text).expect("a vector takes everything");
    text
}

/// Writes the text to the first free file name, unless an equal file exists. Returns the path.
fn place(folder: &Path, name: &str, extension: &str, text: &[u8]) -> Result<PathBuf, Failure> {
    let failed = |source| FileError::Write { path: folder.to_owned(), source };
    std::fs::create_dir_all(folder).map_err(failed)?;
    for number in 1.. {
        let suffix = if number == 1 { String::new() } else { format!("-{number}") };
        let path = folder.join(format!("{name}{suffix}.{extension}"));
        if std::fs::read(&path).is_ok_and(|existing| existing == text) {
            return Ok(path);
        }
        if !path.exists() {
            write_new(&path, text)?;
            return Ok(path);
        }
    }
    unreachable!("there is always a free number");
}

/// Shows the shortest of the most serious runs that were found, names the others, and lists the rules that were
/// never asked: a change may have removed one of them.
pub(crate) fn print(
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

/// Ranks a violation; the lowest is shown. The properties of Figure 3 come first, then the invariants that they rest
/// on, then the failures to recover.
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
        (false, Network::Any) => writeln!(
            out,
            "    The counterexample exceeds the configuration's network bounds. No step can be removed\n    from \
             it, but a shorter counterexample may exist."
        ),
        (false, Network::Bounded) => writeln!(
            out,
            "    A shorter counterexample may exist: the search for the shortest one stopped early."
        ),
    }
    writeln!(out);
    match Replay::run(&violation.trace.settings, &violation.trace.actions) {
        Ok(replay) => show(out, &replay, text_width::terminal_width()),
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

/// Shows a run with its violation, if it has one, in a table of at most this width.
pub(crate) fn show(out: &mut Output, replay: &Replay, width: usize) {
    let table = table(replay, width, out.has_colours());
    write!(out, "{table}\n{}", explanation::explain(replay, width));
}

/// Does what [`show`] does, without the rules that were asked.
pub(crate) fn show_without_rules(out: &mut Output, replay: &Replay, width: usize) {
    let table = table(replay, width, out.has_colours());
    write!(out, "{table}\n{}", explanation::explain_violation(replay, width));
}
