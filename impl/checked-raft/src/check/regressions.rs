//! The file of runs that have failed once: one run in a line, in RON. Every later check tries them first.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use super::step::{Checkable, RunOf};

const HEADING: &str =
    "// Runs that have failed once. `checked_raft::check` tries them first, so commit this file.\n";

/// Returns the stored runs. A file that does not exist has none.
pub(super) fn read<S: Checkable>(path: &Path) -> Result<Vec<RunOf<S>>, String> {
    let text = match raft_support::text::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        text => text.map_err(|error| format!("{}: {error}", path.display()))?,
    };
    let lines = text.lines().map(str::trim).zip(1..);
    let run = |(line, number): (&str, usize)| {
        ron::from_str(line).map_err(|error| {
            let (path, why) = (path.display(), error.code);
            format!("{path}:{number}: {why}. If the commands have changed, fix or remove this line")
        })
    };
    lines.filter(|(line, _)| !line.is_empty() && !line.starts_with("//")).map(run).collect()
}

pub(super) fn append<S: Checkable>(path: &Path, run: &RunOf<S>) -> io::Result<()> {
    let line = ron::to_string(run).map_err(io::Error::other)?;
    // A line that cannot be read would fail every later check.
    ron::from_str::<RunOf<S>>(&line).map_err(io::Error::other)?;
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let before = match fs::read(path).unwrap_or_default().last() {
        None => HEADING,
        Some(b'\n') => "",
        Some(_) => "\n",
    };
    let mut file = fs::OpenOptions::new().create(true).append(true).open(path)?;
    file.write_all(format!("{before}{line}\n").as_bytes())
}
