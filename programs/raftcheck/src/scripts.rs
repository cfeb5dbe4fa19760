//! The files with scripts for a driver: those that people write, and those that a hunt stores.

use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use raft_cli::file_kind::{Kind, mistaken};
use raft_driver::{About, Trace, TraceError};
use raft_hunt::{Finding, Script};
use raft_support::printable::printable_line;
use raft_verify_clusters::counterexample::Traces;

use crate::failure::Failure;

/// The beginning and the extension of the name of a stored run.
const STORED: (&str, &str) = ("hunt-", "txt");

/// The most stored runs that a hunt takes.
const MAX_STORED: usize = 500;

/// Reads a script, or the trace of a check.
pub(crate) fn read(path: &Path) -> Result<Script, Failure> {
    let text = crate::failure::read(path)?;
    match Trace::parse(&text) {
        Ok(trace) => Ok(Script::of_trace(&trace)),
        Err(TraceError::OtherKind) => parse(path, &text),
        Err(error) => Err(Failure::unusable(path, &error)),
    }
}

/// Reads a text that is not the trace of a driver.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Script, Failure> {
    let other = || mistaken(text, Kind::DriverTrace).map(|reason| Failure::unusable(path, &reason));
    match Script::parse(text) {
        Ok(script) if !text.trim().is_empty() => Ok(script),
        Ok(_) => Err(Failure::unusable(path, &"this file is empty")),
        Err(error) => Err(other().unwrap_or_else(|| {
            Failure::unusable(path, &format!("{}, or a script: {error}", TraceError::OtherKind))
        })),
    }
}

/// Reads the runs that earlier hunts have stored.
pub(crate) fn stored(traces: &Traces) -> Result<Vec<Script>, Failure> {
    let Some(folder) = traces.folder() else { return Ok(Vec::new()) };
    let is_stored = |path: &PathBuf| {
        path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(STORED.0))
            && path.extension().is_some_and(|extension| extension == STORED.1)
    };
    let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let files = files.map(|file| file.path()).filter(is_stored).sorted().collect_vec();
    if files.len() > MAX_STORED {
        let reason = format!(
            "the directory has {} stored runs, but a hunt replays at most {MAX_STORED}; remove some",
            files.len()
        );
        return Err(Failure::unusable(folder, &reason));
    }
    files.iter().map(|path| read(path)).collect()
}

/// Stores the run of a finding, if runs are stored. Returns its path.
pub(crate) fn store(
    traces: &Traces,
    about: &About,
    finding: &Finding,
) -> Result<Option<PathBuf>, Failure> {
    let name = finding.cause.name().to_lowercase();
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
    let name: String = words.filter(|word| !word.is_empty()).join("-").chars().take(60).collect();
    let comments = [printable_line(&about.name), finding.headline()];
    let comments =
        comments.iter().filter(|it| !it.is_empty()).map(|it| format!("# {it}\n")).join("");
    let text = format!("{comments}{}", finding.script);
    Ok(traces.store_file(&format!("{}{name}", STORED.0), STORED.1, text.as_bytes())?)
}

/// Returns the failure of a hunt or a replay that has begun with a file.
pub(crate) fn failure(path: &Path, error: raft_hunt::Error) -> Failure {
    match error {
        raft_hunt::Error::Driver(error) => Failure::Driver(error),
        raft_hunt::Error::NotPossible { step, reason } => {
            Failure::OtherRun { path: path.to_owned(), step, reason }
        }
        other => Failure::unusable(path, &other),
    }
}
