//! Failures outside the model, and their messages.

use std::ops::Range;
use std::path::{Path, PathBuf};

use miette::{LabeledSpan, MietteDiagnostic, NamedSource};
use raft_checker::any_network::{CheckpointError, PeerError, SearchError};
use raft_checker::baseline::BaselineError;
use raft_checker::config::{ConfigError, ConfigErrors};
use raft_checker::mistake::Mistake;
use raft_checker::scenario::file::ScenarioError;
use raft_cli::file::FileError;
use raft_cli::options::did_you_mean;
use raft_cli::output::{Output, PrintError, complain, complain_with_help, complain_with_source};
use raft_cli::quantity::bytes;
use raft_driver::{DriverError, Obstacle};
use raft_trace::TraceError;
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
    #[error("{source_name}: {}", mistake.message)]
    Query { source_name: &'static str, text: String, mistake: Mistake },
    #[error("{option} is for one scenario")]
    NotForAllScenarios { option: &'static str },
    #[error("{scenario} has no question {number}")]
    UnknownQuestion { scenario: String, number: u16, questions: usize },
    #[error("{}: {source}", path.display())]
    Trace { path: PathBuf, source: TraceError },
    #[error("{0}")]
    Bounds(String),
    #[error("the argument {name:?} has no effect with --driver")]
    ConfigWithDriver { name: String },
    #[error("a driver is one argument, and these are several: {words}")]
    UnquotedDriver { words: String },
    #[error(transparent)]
    Driver(DriverError),
    #[error("{} is a run of a driver's Raft", path.display())]
    NoDriver { path: PathBuf },
    #[error("{}: {reason}", path.display())]
    Unusable { path: PathBuf, reason: String },
    #[error("{}: step {step} is not possible: {reason}", path.display())]
    OtherRun { path: PathBuf, step: usize, reason: String },
    #[error("{} exists already", path.display())]
    NotEmpty { path: PathBuf },
    #[error("there is no slice {name:?}")]
    UnknownSlice { name: String, similar: Vec<String> },
    #[error("{} has no proof", folder.display())]
    NoProof { folder: PathBuf },
    #[error("nothing is proved, because {} cannot be started: {source}", lake.display())]
    NoProver { lake: PathBuf, source: std::io::Error, version: String },
    #[error("there is no mutant {id:?}")]
    UnknownMutant { id: String, similar: Vec<String> },
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("there is no witness {name:?}")]
    UnknownWitness { name: String, similar: Vec<String> },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Print(#[from] PrintError),
    #[error("cannot serve at {address}: {source}")]
    Serve { address: std::net::SocketAddr, source: std::io::Error },
    #[error("{option} has no effect {mode}")]
    NoEffect { option: &'static str, mode: &'static str },
    #[error("{config} was not explored to its end with {engine}")]
    NotMeasured { config: String, engine: &'static str },
    #[error("{option} is for one configuration, over any network")]
    NotForAll { option: &'static str },
    #[error("the exploration in {} has reached its memory limit of {} before", folder.display(), bytes(*reached))]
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
                let mistake = Mistake::new(span.clone(), message.clone());
                complain_about(path, text, &mistake);
            }
            Failure::Scenario(ScenarioError::Mistake { path, text, mistake }) => {
                complain_about(path, text, mistake);
            }
            Failure::Several(all) => all.iter().for_each(Failure::print),
            Failure::Query { source_name, text, mistake } => {
                complain_about(Path::new(source_name), text, mistake);
            }
            Failure::Tla(error @ raft_tla::Error::Tlc(_)) => complain(error),
            Failure::Driver(error) => complain(Obstacle::Driver(error.clone())),
            _ => complain_with_help(&self.to_string(), self.help()),
        }
    }

    /// Returns the exit code of a program that ends with this failure.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Failure::Search(SearchError::Peer(
                PeerError::Lost { .. } | PeerError::Stopped { .. },
            ))
            | Failure::Lab(raft_course::Error::Interrupted)
            | Failure::Tla(raft_tla::Error::Stopped(_)) => Exit::Incomplete,
            _ => Exit::Usage,
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Failure::Config(ConfigError::Unknown { nearest, .. }) => {
                did_you_mean(nearest, "no name is like it; `raftcheck list` shows all")
            }
            Failure::Scenario(ScenarioError::Unknown { nearest, .. }) => {
                did_you_mean(nearest, "no name is like it; `raftcheck ask` answers all")
            }
            Failure::UnknownQuestion { questions, .. } => {
                format!("its questions are 1 to {questions}; nothing was explored")
            }
            Failure::UnknownWitness { similar, .. } => {
                did_you_mean(similar, "no name is like it; `raftcheck list --properties` shows all")
            }
            Failure::UnknownMutant { similar, .. } => {
                did_you_mean(similar, "no id is like it; `raftcheck mutants --list` shows all")
            }
            Failure::UnknownSlice { similar, .. } => {
                did_you_mean(similar, "no name is like it; `raftcheck steps` shows all")
            }
            Failure::NoProver { version, .. } => {
                format!("install Lean: `conda install -c conda-forge lean4={version}`, or elan")
            }
            Failure::File(error) => error.help()?,
            _ => self.fixed_help()?.to_owned(),
        })
    }

    fn fixed_help(&self) -> Option<&'static str> {
        Some(match self {
            Failure::NotForAllScenarios { .. } => "name one; nothing was explored",
            Failure::Config(ConfigError::Bounds { .. }) => {
                "change the numbers in the file or the flags; nothing was explored"
            }
            Failure::Bounds(_) => "`raftcheck check --help` lists the bounds; nothing was explored",
            Failure::ConfigWithDriver { .. } => {
                "put the whole command in quotes, and name a file of bounds with --bounds"
            }
            Failure::UnquotedDriver { .. } => {
                "put the whole command in quotes: raftcheck hunt \"python3 driver.py\""
            }
            Failure::NoDriver { .. } => "add --driver \"COMMAND\", as for the check that found it",
            Failure::OtherRun { .. } => {
                "this Raft does not make the recorded run; if you have repaired it, check it again"
            }
            Failure::Lab(error) => error.help()?,
            Failure::Tla(error) => error.help()?,
            Failure::Search(error) => help_with_search(error),
            Failure::Baseline(BaselineError::Io { .. }) => {
                "name it with --baseline; `raftcheck bless` writes one. Nothing was explored"
            }
            Failure::Baseline(BaselineError::Schema { .. }) => {
                "remove it, and write a new one with `raftcheck bless`; nothing was explored"
            }
            Failure::NotForAll { .. } => "name one, and add --network any; nothing was explored",
            Failure::SameLimit { .. } => {
                "go on with a larger --memory-limit, or begin again with more processes and another folder; \
                 nothing was explored"
            }
            Failure::NoProof { .. } => "run this in a clone, or name its specs/proof with --proof",
            Failure::NotEmpty { .. } => "name another folder; nothing was written",
            Failure::NoEffect { .. } => "leave it out; nothing was done",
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
                "go on from it with --resume, or name another folder; nothing was explored"
            }
            CheckpointError::Missing { .. } => {
                "name the folder of an earlier --checkpoint; nothing was explored"
            }
            CheckpointError::NoCommonRound | CheckpointError::Damaged { .. } => {
                "begin again with --checkpoint and another folder; nothing was explored"
            }
            CheckpointError::Foreign { .. } => {
                "run the same program with the same configuration and options, or begin again with \
                 --checkpoint and another folder; nothing was explored"
            }
            CheckpointError::InUse { .. } => "wait for it, or name another folder",
            CheckpointError::Io { .. } | CheckpointError::NoSpace { .. } => {
                "the checkpoint before it, if there was one, is intact"
            }
        },
        SearchError::Peer(error) => match error {
            PeerError::Lost { .. } => {
                "INCOMPLETE: start all processes again, with --resume if they wrote checkpoints"
            }
            PeerError::Stopped { .. } => "INCOMPLETE: nothing was explored",
            PeerError::Foreign { .. } => {
                "start all with the same program, configuration, options and hosts"
            }
            PeerError::Listen { .. } => {
                "the line of this process in the hosts file has to lead to this machine; if its name \
                 cannot, write 0.0.0.0:PORT there"
            }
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

/// Prints a mistake in the text of a file.
fn complain_about(path: &Path, text: &str, mistake: &Mistake) {
    let Mistake { span, message, help } = mistake;
    let (line, column) = line_and_column(text, span.start);
    let message = &message[..message.floor_char_boundary(MOST_SHOWN)];
    let (text, span) = excerpt(text, span);
    let place = format!("{}:{line}:{column}: {message}", path.display());
    let mut diagnostic = MietteDiagnostic::new(place).with_label(LabeledSpan::at(span, "here"));
    diagnostic.help.clone_from(help);
    let source = NamedSource::new(path.display().to_string(), text);
    complain_with_source(&miette::Report::new(diagnostic).with_source_code(source));
}

/// The most bytes of a message or of a line that an error shows in full.
const MOST_SHOWN: usize = 400;

/// If a text has very long lines, returns only the surroundings of a place, on the line with the same number.
fn excerpt(text: &str, span: &Range<usize>) -> (String, Range<usize>) {
    const CONTEXT: usize = 40;
    if text.lines().all(|line| line.len() <= MOST_SHOWN) {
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
