//! The clone of the repository in which the program runs.

use std::path::{Path, PathBuf};
use std::process::Command;

use raft_cli::cargo::target_directory;
use raft_support::process::output;

use crate::failure::Failure;

/// The place of the gate's plan below the root.
pub(crate) const PLAN: &str = "specs/gate.toml";

/// The place of the transition functions.
pub(crate) const CORE: &str = "model/core/src/";

/// Returns the folder above this one that has a plan.
pub(crate) fn root() -> Result<PathBuf, Failure> {
    let here = std::env::current_dir()
        .map_err(|source| Failure::Read { path: PathBuf::from("."), source })?;
    let root = here.ancestors().find(|folder| folder.join(PLAN).is_file());
    root.map(Path::to_owned).ok_or_else(|| Failure::Input {
        what: format!("cannot find {PLAN} in {} or any parent directory", here.display()),
        advice: "run raftgate in a clone of the repository; nothing was checked".to_owned(),
    })
}

/// Returns cargo's target directory, or its default if there is no cargo or no workspace.
pub(crate) fn target(root: &Path) -> PathBuf {
    target_directory(root).unwrap_or_else(|| {
        root.join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
    })
}

/// Returns the output of git.
pub(crate) fn git(root: &Path, arguments: &[&str]) -> Result<String, Failure> {
    output(Command::new("git").current_dir(root).args(arguments)).map_err(|reason| Failure::Input {
        what: format!("git {}: {reason}", arguments.join(" ")),
        advice: "--since needs a git clone, and a commit, branch or tag of it; nothing was checked"
            .to_owned(),
    })
}
