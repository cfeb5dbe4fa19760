//! The program under test, and a configuration for it.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use raft_testing::{json, stderr};
use tempfile::TempDir;

/// A configuration whose exploration takes a moment.
pub(crate) const SMALL: &str = r#"
tier = "smoke"
about = "Small."
leaves-out = "Nearly everything."
servers = 3
batch = 1
window = 1
disk = "atomic"
apply = "at-once"

[bounds]
max_term = 1
proposals = 0
heartbeats = 0
in_flight = 2
"#;

/// Returns a folder with `endless.toml`, a configuration whose search only a limit or a signal ends.
pub(crate) fn folder_with_endless() -> TempDir {
    let text = SMALL
        .replace("max_term = 1", "max_term = 6")
        .replace("proposals = 0", "proposals = 4")
        .replace("heartbeats = 0", "heartbeats = 1")
        .replace("in_flight = 2", "in_flight = 4");
    folder_with("endless.toml", &text).0
}

/// Returns standard error without the progress lines that a search prints once it has taken ten seconds.
pub(crate) fn complaints(output: &Output) -> String {
    let is_late_progress = |line: &str| {
        let time = line.rsplit("  ").next().and_then(|it| it.split(',').next());
        let time = time.and_then(|it| raft_cli::options::duration(it).ok());
        time.is_some_and(|it| it.as_secs() >= 10)
    };
    stderr(output).split_inclusive('\n').filter(|line| !is_late_progress(line)).collect()
}

pub(crate) fn raftcheck(arguments: &[&str], folder: &Path) -> Output {
    command(arguments, folder).output().expect("raftcheck was built")
}

/// Returns the program, not started yet.
pub(crate) fn command(arguments: &[&str], folder: &Path) -> Command {
    let mut command = raft_testing::program(env!("CARGO_BIN_EXE_raftcheck"));
    command.args(arguments).current_dir(folder);
    command
}

/// Starts the program, with pipes for its output.
pub(crate) fn start(arguments: &[&str], folder: &Path) -> Child {
    let mut command = command(arguments, folder);
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("raftcheck was built")
}

pub(crate) fn folder_with(name: &str, text: &str) -> (TempDir, PathBuf) {
    let folder = TempDir::new().expect("a temporary folder");
    let path = folder.path().join(name);
    std::fs::write(&path, text).expect("the folder is ours");
    (folder, path)
}

/// Returns the checkpoints in a folder, sorted.
pub(crate) fn checkpoints(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let is_checkpoint = |path: &PathBuf| path.extension().is_some_and(|name| name == "checkpoint");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.path()).filter(is_checkpoint).collect();
    files.sort();
    files
}

/// Returns what is the same for every exploration of a configuration over any network.
pub(crate) fn counts(report: &Path) -> Vec<serde_json::Value> {
    const SAME: [&str; 8] = [
        "verdict",
        "states_hash",
        "server_tuples",
        "distinct_states",
        "orbit_states",
        "transitions",
        "local_transitions",
        "witnesses",
    ];
    let report = json(report);
    SAME.iter().map(|field| report["configs"][0][field].clone()).collect()
}
