//! The reasons why a solution cannot be checked.

use std::io;
use std::path::{Path, PathBuf};

use raft_cli::text::{printable, printable_line};

/// The reason why a solution cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The `go` command cannot be run.
    #[error("Go is not installed: {0}")]
    NoGo(io::Error),
    /// Go is older than 1.27.
    #[error("Go 1.27 or newer is required, but `go` is {0:?}")]
    OldGo(String),
    /// The folder contains no solution.
    #[error("{} {}", lack(.0).0, printable_line(&.0.to_string_lossy()))]
    NoSolution(PathBuf),
    /// The solution does not compile. The string is the compiler's output.
    #[error("the solution does not build:\n{}", printable(.0))]
    Build(String),
    /// A file or a program cannot be used.
    #[error("{}: {}", printable_line(&path.to_string_lossy()), printable(&source.to_string()))]
    Io {
        /// The path of the file or program.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The solution fails before its first step.
    #[error("the solution does not start: {}", printable(.0))]
    Start(String),
    /// The user interrupted the check before the searches began.
    #[error("interrupted")]
    Interrupted,
}

/// Fragments of the messages that Go prints when it cannot fetch a module.
const NO_MODULE: [&str; 4] =
    ["module lookup disabled", "cannot find module", ": Get \"", ": reading "];

/// Returns the error message and the advice for a folder without a solution. The results table of a class shows only
/// the part of the message before the colon.
fn lack(folder: &Path) -> (&'static str, &'static str) {
    let files = folder.read_dir().into_iter().flatten().flatten();
    let mut kinds = files.filter_map(|it| Some(it.path().extension()?.to_str()?.to_owned()));
    if folder.join("raft.go").is_file() {
        (
            "the solution needs --skeleton COURSE:",
            "pass the directory of the course's skeleton code with --skeleton",
        )
    } else if kinds.any(|it| ["zip", "gz", "tgz", "tar", "7z", "rar"].contains(&it.as_str())) {
        ("the solution may be in an archive:", "unpack the archive first")
    } else {
        let help = "pass the directory of the MIT labs or TinyKV, or of the package raft, raft1, kvraft or kvraft1";
        ("there is no solution to the Raft lab, the key/value lab or TinyKV in", help)
    }
}

impl Error {
    /// Returns advice on how to fix the error, if there is any.
    pub fn help(&self) -> Option<&'static str> {
        Some(match self {
            Error::NoGo(_) | Error::OldGo(_) => {
                "install Go 1.27 or newer from https://go.dev/dl, and add its bin directory to your PATH"
            }
            Error::NoSolution(folder) => lack(folder).1,
            Error::Build(text) if NO_MODULE.iter().any(|it| text.contains(it)) => {
                "a module is missing and cannot be downloaded; with network access, run `go mod tidy` in the package, \
                 and also `go mod vendor` if you check it on another machine"
            }
            Error::Build(_) => "make `go build` work in the package first",
            Error::Start(_) => {
                "check the solution's `init` functions; raftcheck runs it in an empty directory"
            }
            Error::Io { .. } | Error::Interrupted => return None,
        })
    }

    /// Returns the error for an external program that failed.
    pub(crate) fn of(program: &str, text: impl Into<String>) -> Error {
        Error::at(program)(io::Error::other(text.into()))
    }

    pub(crate) fn at(path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Io { path: path.as_ref().to_owned(), source }
    }
}
