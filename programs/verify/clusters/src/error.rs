//! Errors that prevent a check from running or from reporting its result. A violated property is a verdict, not an
//! error.

use std::path::PathBuf;

use raft_checker::any_network::SearchError;
use raft_checker::config::{ConfigError, ConfigErrors};
use raft_checker::evidence::baseline::BaselineError;
use raft_cli::file::FileError;
use raft_cli::output::PrintError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Baseline(#[from] BaselineError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Print(#[from] PrintError),
    #[error(transparent)]
    Search(#[from] SearchError),
    #[error("{}: {reason}", path.display())]
    Unusable { path: PathBuf, reason: String },
}

impl From<ConfigErrors> for Error {
    fn from(errors: ConfigErrors) -> Error {
        Error::Config(errors.first())
    }
}

impl Error {
    /// Creates the error for an unusable input. `path` is the input's file, or a descriptive name if the input is not a
    /// file.
    pub(crate) fn unusable(path: impl Into<PathBuf>, reason: &impl ToString) -> Error {
        Error::Unusable { path: path.into(), reason: reason.to_string() }
    }
}
