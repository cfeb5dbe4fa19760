//! Failures outside the model, and their messages.

use std::ops::Range;
use std::path::{Path, PathBuf};

use miette::{LabeledSpan, MietteDiagnostic, NamedSource};
use raft_checker::any_network::{CheckpointError, PeerError, SearchError};
use raft_checker::config::{ConfigError, ConfigErrors};
use raft_checker::evidence::baseline::BaselineError;
use raft_checker::query::text_error::TextError;
use raft_checker::runs::replay::ReplayError;
use raft_checker::scenario::file::ScenarioError;
use raft_cli::file::FileError;
use raft_cli::options::did_you_mean;
use raft_cli::output::{Output, PrintError, complain, complain_with_help, complain_with_source};
use raft_cli::quantity::bytes;
use raft_driver::{DriverError, Obstacle};
use raft_trace::TraceError;
use raft_verify_clusters::error::Error;
use raft_view::exit_code::Exit;

/// A reason to stop that is not a verdict.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    #[error("{} errors", .0.len())]
    Several(Vec<Failure>),
    #[error("{source_name}: {}", error.message)]
    Query { source_name: &'static str, text: String, error: TextError },
    #[error("{option} requires exactly one scenario")]
    NotForAllScenarios { option: &'static str },
    #[error("{scenario} has no question {number}")]
    UnknownQuestion { scenario: String, number: u16, questions: usize },
    #[error("{}: {source}", path.display())]
    Trace { path: PathBuf, source: TraceError },
    #[error("{0}")]
    Bounds(String),
    #[error("the argument {name:?} has no effect with --driver")]
    ConfigWithDriver { name: String },
    #[error("the driver command must be one argument, but got several: {words}")]
    UnquotedDriver { words: String },
    #[error(transparent)]
    Driver(DriverError),
    #[error("replaying {} requires a driver", path.display())]
    NoDriver { path: PathBuf },
    #[error("{}: {reason}", path.display())]
    Unusable { path: PathBuf, reason: String },
    #[error("{}: step {step} is not possible: {reason}", path.display())]
    OtherRun { path: PathBuf, step: usize, reason: String },
    #[error("{}: {source}", path.display())]
    NotReplayed { path: PathBuf, source: ReplayError },
    #[error("{} already exists", path.display())]
    NotEmpty { path: PathBuf },
    #[error("unknown slice {name:?}")]
    UnknownSlice { name: String, similar: Vec<String> },
    #[error("no Lean proof found in {}", folder.display())]
    NoProof { folder: PathBuf },
    #[error("nothing is proved: {} cannot be started: {source}", lake.display())]
    NoProver { lake: PathBuf, source: std::io::Error, version: String },
    #[error("unknown mutant {id:?}")]
    UnknownMutant { id: String, similar: Vec<String> },
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("unknown witness {name:?}")]
    UnknownWitness { name: String, similar: Vec<String> },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Print(#[from] PrintError),
    #[error("cannot listen on {address}: {source}")]
    Serve { address: std::net::SocketAddr, source: std::io::Error },
    #[error("{option} has no effect {mode}")]
    NoEffect { option: &'static str, mode: &'static str },
    #[error("{option} has no effect on {config}: the exact search is needed for {what}")]
    NeedsExactSearch { option: &'static str, config: String, what: &'static str },
    #[error("cannot benchmark {config}: the search ({engine}) failed or found a violation")]
    NotMeasured { config: String, engine: &'static str },
    #[error("{option} requires exactly one configuration, with --network any")]
    NotForAll { option: &'static str },
    #[error("the search checkpointed in {} already reached a memory limit of {}", folder.display(), bytes(*reached))]
    SameLimit { folder: PathBuf, reached: u64 },
    #[error(transparent)]
    Search(#[from] SearchError),
    #[error(transparent)]
    Baseline(#[from] BaselineError),
    #[error(transparent)]
    Lab(#[from] raft_course::Error),
    #[error(transparent)]
    Tla(#[from] raft_tla::Error),
}

impl From<ConfigErrors> for Failure {
    fn from(errors: ConfigErrors) -> Failure {
        Failure::Several(errors.into_vec().into_iter().map(Failure::Config).collect())
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        match error {
            Error::Config(error) => error.into(),
            Error::Baseline(error) => error.into(),
            Error::File(error) => error.into(),
            Error::Print(error) => error.into(),
            Error::Search(error) => error.into(),
            Error::Unusable { path, reason } => Failure::Unusable { path, reason },
        }
    }
}

impl Failure {
    /// Returns the failure for a file, or a named run, whose content cannot be used.
    pub(crate) fn unusable(path: impl Into<PathBuf>, reason: &impl ToString) -> Failure {
        Failure::Unusable { path: path.into(), reason: reason.to_string() }
    }

    /// Prints the failure, its place, and advice.
    pub(crate) fn print(&self) {
        match self {
            Failure::Config(ConfigError::Syntax { path, text, span, message })
            | Failure::Baseline(BaselineError::Syntax { path, text, span, message }) => {
                let error = TextError::new(span.clone(), message.clone());
                complain_about(path, text, &error);
            }
            Failure::Scenario(ScenarioError::Invalid { path, text, error }) => {
                complain_about(path, text, error);
            }
            Failure::Several(all) => all.iter().for_each(Failure::print),
            Failure::Query { source_name, text, error } => {
                complain_about(Path::new(source_name), text, error);
            }
            Failure::Tla(error @ raft_tla::Error::Tlc(_)) => complain(error),
            Failure::Driver(error) => complain(Obstacle::Driver(error.clone())),
            _ => complain_with_help(&self.to_string(), self.help()),
        }
    }

    /// Returns the exit code of a program that ends with this failure.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Failure::Search(SearchError::Peer(PeerError::Lost { .. }))
            | Failure::Lab(raft_course::Error::Interrupted)
            | Failure::Tla(raft_tla::Error::Stopped(_)) => Exit::Incomplete,
            _ => Exit::Usage,
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Failure::Config(ConfigError::Unknown { nearest, .. }) => {
                did_you_mean(nearest, "no similar name; `raftcheck list` shows all configurations")
            }
            Failure::Scenario(ScenarioError::Unknown { nearest, .. }) => did_you_mean(
                nearest,
                "no similar name; `raftcheck ask` runs all built-in scenarios",
            ),
            Failure::UnknownQuestion { questions, .. } => {
                format!("choose a question from 1 to {questions}; nothing was explored")
            }
            Failure::UnknownWitness { similar, .. } => did_you_mean(
                similar,
                "no similar name; `raftcheck list --properties` shows all witnesses",
            ),
            Failure::UnknownMutant { similar, .. } => {
                did_you_mean(similar, "no similar id; `raftcheck mutants --list` shows all mutants")
            }
            Failure::UnknownSlice { similar, .. } => did_you_mean(
                similar,
                "no similar name; `raftcheck steps` runs and lists all slices",
            ),
            Failure::NoProver { version, .. } => {
                format!("install Lean: `conda install -c conda-forge lean4={version}`, or use elan")
            }
            Failure::File(error) => error.help()?,
            _ => self.fixed_help()?.to_owned(),
        })
    }

    fn fixed_help(&self) -> Option<&'static str> {
        Some(match self {
            Failure::NotForAllScenarios { .. } => "specify one scenario; nothing was explored",
            Failure::Config(ConfigError::Bounds { .. }) => {
                "change the bounds in the file or the flags; nothing was explored"
            }
            Failure::Bounds(_) => "`raftcheck check --help` lists the bounds; nothing was explored",
            Failure::ConfigWithDriver { .. } => {
                "put the whole command in quotes; to pass a bounds file, use --bounds"
            }
            Failure::UnquotedDriver { .. } => {
                "put the whole command in quotes: raftcheck hunt \"python3 driver.py\""
            }
            Failure::NoDriver { .. } => {
                "add --driver \"COMMAND\", with the driver that produced this run"
            }
            Failure::OtherRun { .. } => {
                "this Raft does not reproduce the recorded run; if you have fixed the bug, check it again"
            }
            Failure::NotReplayed { .. } => {
                "raft-core does not take this run; if you have fixed its bug, `raftcheck keep` makes it a regression \
                 test that skips such steps"
            }
            Failure::Lab(error) => error.help()?,
            Failure::Tla(error) => error.help()?,
            Failure::Search(error) => help_with_search(error),
            Failure::Baseline(BaselineError::Io { .. }) => {
                "pass the file with --baseline, or create it with `raftcheck bless`; nothing was explored"
            }
            Failure::Baseline(BaselineError::Schema { .. }) => {
                "delete the baseline and regenerate it with `raftcheck bless`; nothing was explored"
            }
            Failure::NotForAll { .. } => {
                "specify one configuration and add --network any; nothing was explored"
            }
            Failure::SameLimit { .. } => {
                "resume with a larger --memory-limit, or start over with more processes and another directory; \
                 nothing was explored"
            }
            Failure::NoProof { .. } => {
                "run this in a clone of the repository, or pass the path of specs/proof \
                with --proof"
            }
            Failure::NotMeasured { .. } => {
                "run `raftcheck check` on this configuration to see whether it holds"
            }
            Failure::NotEmpty { .. } => "choose another directory; nothing was written",
            Failure::NoEffect { .. } | Failure::NeedsExactSearch { .. } => {
                "remove the option; nothing was done"
            }
            Failure::Trace { source: TraceError::Truncated { .. }, .. } => {
                "copy the whole file again; nothing was replayed"
            }
            _ => return None,
        })
    }
}

fn help_with_search(error: &SearchError) -> &'static str {
    match error {
        SearchError::Checkpoint(error) => match error {
            CheckpointError::Exists { .. } => {
                "resume from the checkpoint with --resume, or choose another directory; nothing was explored"
            }
            CheckpointError::Missing { .. } => {
                "pass the directory of an earlier --checkpoint; nothing was explored"
            }
            CheckpointError::NoCommonRound | CheckpointError::Damaged { .. } => {
                "start over with --checkpoint and another directory; nothing was explored"
            }
            CheckpointError::Foreign { .. } => {
                "run the same binary with the same configuration and options, or start over with --checkpoint and \
                 another directory; nothing was explored"
            }
            CheckpointError::InUse { .. } => {
                "wait for the other process to exit, or choose another directory"
            }
            CheckpointError::Io { .. } | CheckpointError::NoSpace { .. } => {
                "the previous checkpoint, if any, is intact; fix the cause, then continue with --resume"
            }
        },
        SearchError::Peer(error) => match error {
            PeerError::Lost { .. } => {
                "INCOMPLETE: restart all processes, with --resume if they wrote checkpoints"
            }
            PeerError::Foreign(_) => {
                "start all processes with the same binary, configuration and options"
            }
            PeerError::TooMany(_) => "start one process per machine; each uses all of its cores",
        },
    }
}

/// Refuses an option that would be ignored.
pub(crate) fn refuse_without_effect(
    given: bool,
    option: &'static str,
    mode: &'static str,
) -> Result<(), Failure> {
    if given { Err(Failure::NoEffect { option, mode }) } else { Ok(()) }
}

/// Prints an error in the text of a file.
fn complain_about(path: &Path, text: &str, error: &TextError) {
    let TextError { span, message, help } = error;
    let (line, column) = line_and_column(text, span.start);
    let message = &message[..message.floor_char_boundary(MAX_SHOWN)];
    let (text, span) = excerpt(text, span);
    let place = format!("{}:{line}:{column}: {message}", path.display());
    let mut diagnostic = MietteDiagnostic::new(place).with_label(LabeledSpan::at(span, "here"));
    diagnostic.help.clone_from(help);
    let source = NamedSource::new(path.display().to_string(), text);
    complain_with_source(&miette::Report::new(diagnostic).with_source_code(source));
}

/// The most bytes of a message or of a line that an error shows in full.
const MAX_SHOWN: usize = 400;

/// If a text has very long lines, returns only the surroundings of a place, on the line with the same number.
fn excerpt(text: &str, span: &Range<usize>) -> (String, Range<usize>) {
    const CONTEXT: usize = 40;
    if text.lines().all(|line| line.len() <= MAX_SHOWN) {
        return (text.to_owned(), span.clone());
    }
    let (before, after) = text.split_at(text.floor_char_boundary(span.start));
    let (left, right) =
        (before.rsplit('\n').next().unwrap_or(""), after.lines().next().unwrap_or(""));
    let left = "\n".repeat(before.matches('\n').count())
        + &left[left.ceil_char_boundary(left.len().saturating_sub(CONTEXT))..];
    let right = &right[..right.floor_char_boundary(CONTEXT)];
    (format!("{left}{right}"), left.len()..left.len() + span.len().min(right.len()))
}

/// Reads a file that people write; `-` is standard input.
pub(crate) fn read(path: &Path) -> Result<String, Failure> {
    raft_cli::text::read_settings(path)
        .map_err(|source| Failure::Read { path: path.to_owned(), source })
}

/// Prints the whole output of a command that has no verdict.
pub(crate) fn print(text: &str) -> Result<Exit, Failure> {
    let mut out = Output::stdout();
    out.print(text);
    out.finish()?;
    Ok(Exit::Fine)
}

/// Returns the line and the column, from 1, of a place in a text.
fn line_and_column(text: &str, place: usize) -> (usize, usize) {
    let before = text.get(..place).unwrap_or(text);
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
    (line, column)
}
