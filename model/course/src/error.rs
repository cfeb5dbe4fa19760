//! The reasons why a solution cannot be checked.

use std::io;
use std::path::{Path, PathBuf};

use raft_cli::text::{printable, printable_line};

/// The reason why a solution cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no program `go`.
    #[error("Go is not installed: {0}")]
    NoGo(io::Error),
    /// Go has no virtual time before 1.25.
    #[error("Go 1.25 or newer is not installed: `go` is {0:?}")]
    OldGo(String),
    /// A folder has no solution.
    #[error("there is no solution of the Raft lab in {}", printable_line(&.0.to_string_lossy()))]
    NoSolution(PathBuf),
    /// The compiler refuses a solution, with this text.
    #[error("the solution does not build:\n{}", printable(.0))]
    Build(String),
    /// A file or a program cannot be used.
    #[error("{}: {}", printable_line(&path.to_string_lossy()), printable(&source.to_string()))]
    Io {
        /// The file.
        path: PathBuf,
        /// What the system says.
        source: io::Error,
    },
    /// The solution does not get as far as a first step.
    #[error("the solution does not start: {}", printable(.0))]
    Start(String),
    /// The user has ended the check before it began.
    #[error("interrupted")]
    Interrupted,
}

impl Error {
    /// Returns what to do.
    pub fn help(&self) -> Option<&'static str> {
        Some(match self {
            Error::NoGo(_) | Error::OldGo(_) => {
                "get Go 1.25 or newer from https://go.dev/dl, and put its folder bin on your PATH"
            }
            Error::NoSolution(_) => {
                "name the course's folder, its src, or the package with `func Make`; labrpc has to be beside it"
            }
            Error::Build(_) => "make `go build` work in the package first",
            Error::Start(_) => "look at its functions `init`; it runs in an empty folder",
            Error::Io { .. } | Error::Interrupted => return None,
        })
    }

    /// Returns the error of a program that cannot do its work.
    pub(crate) fn of(program: &str, text: impl Into<String>) -> Error {
        Error::at(program)(io::Error::other(text.into()))
    }

    pub(crate) fn at(path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Io { path: path.as_ref().to_owned(), source }
    }
}
