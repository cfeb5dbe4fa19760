//! The reasons to stop that are not a verdict, and their messages.

use std::path::PathBuf;

use raft_checker::config::{ConfigError, ConfigErrors};
use raft_cli::file::FileError;
use raft_cli::options::did_you_mean;
use raft_cli::output::{PrintError, complain_with_help};
use raft_conform::trace_replay::BadTrace;
use raft_trace::TraceError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("{}: {source}", path.display())]
    Trace { path: PathBuf, source: TraceError },
    #[error("{}: {source}", path.display())]
    Replay { path: PathBuf, source: BadTrace },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Print(#[from] PrintError),
}

impl From<ConfigErrors> for Failure {
    fn from(errors: ConfigErrors) -> Failure {
        Failure::Config(errors.first())
    }
}

impl Failure {
    pub(crate) fn print(&self) {
        let help = match self {
            Failure::Config(ConfigError::Unknown { nearest, .. }) => {
                Some(did_you_mean(nearest, "run `raftcheck list` to see all configurations"))
            }
            Failure::Replay { .. } => Some(
                "nothing was checked; use `raftcheck replay` to run a complete trace on the model"
                    .to_owned(),
            ),
            Failure::File(error) => error.help(),
            _ => None,
        };
        complain_with_help(&self.to_string(), help);
    }
}
