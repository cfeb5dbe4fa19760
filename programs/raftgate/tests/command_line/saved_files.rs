//! Logs and traces as people save and copy them, and logs that come through a pipe.

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Stdio;

use raft_testing::{assert_exit, repository, stderr, stdout};
use tempfile::TempDir;

use super::cluster::Cluster;
use super::{command, run};

/// Returns the log of a server as editors and shells of other systems save it.
fn saved(log: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{log}");
    vec![
        ("Windows line ends", log.replace('\n', "\r\n").into_bytes()),
        ("a byte order mark", marked.clone().into_bytes()),
        ("UTF-16", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("no newline at the end", log.trim_end().as_bytes().to_vec()),
        ("blank lines", format!("\n{}\n  \n", log.replace('\n', "\n\n")).into_bytes()),
    ]
}

/// Returns the logs of a cluster, and the text of the first one.
fn logs() -> (TempDir, Vec<PathBuf>, String) {
    let (folder, paths) = Cluster::ran(4, 300).logs.write();
    let first = fs::read_to_string(&paths[0]).expect("it was written");
    (folder, paths, first)
}

/// Runs a command on all logs, the first of which comes through a pipe.
fn with_first_piped(name: &str, first: &str, input: &str, others: &[PathBuf]) -> String {
    let mut command = command(&[name, first]);
    let mut child = command.args(others).stdin(Stdio::piped()).spawn().expect("it was built");
    let mut pipe = child.stdin.take().expect("it is piped");
    pipe.write_all(input.as_bytes()).expect("it is read");
    drop(pipe);
    let output = child.wait_with_output().expect("it ends");
    assert_exit(&output, 0);
    stdout(&output)
}

fn on_all(name: &str, paths: &[PathBuf]) -> String {
    let output = command(&[name]).args(paths).output().expect("it was built");
    assert_exit(&output, 0);
    stdout(&output)
}

/// Returns the part of the output that does not name the files.
fn without_names(output: &str, end: &str) -> String {
    let place = output.find(end).unwrap_or_else(|| panic!("no {end:?} in {output}"));
    output[place..].to_owned()
}

#[test]
fn logs_are_validated_however_they_were_saved() {
    let (_folder, paths, first) = logs();
    let expected = on_all("validate", &paths);
    for (how, bytes) in saved(&first) {
        fs::write(&paths[0], bytes).expect("the folder is ours");
        assert_eq!(on_all("validate", &paths), expected, "{how}");
    }
    for name in ["-", "/dev/stdin"] {
        let piped = with_first_piped("validate", name, &first, &paths[1..]);
        assert_eq!(without_names(&piped, "EXPLAINED"), without_names(&expected, "EXPLAINED"));
    }
}

#[test]
fn logs_are_shown_however_they_were_saved() {
    let (_folder, paths, first) = logs();
    let expected = on_all("log", &paths);
    for (how, bytes) in saved(&first) {
        fs::write(&paths[0], bytes).expect("the folder is ours");
        assert_eq!(on_all("log", &paths), expected, "{how}");
    }
    for name in ["-", "/dev/stdin"] {
        assert_eq!(with_first_piped("log", name, &first, &paths[1..]), expected);
    }
}

#[test]
fn a_pipe_is_not_followed() {
    let output = run(&["log", "--follow", "-"]);
    assert_exit(&output, 2);
    assert!(stderr(&output).contains("omit --follow"), "{}", stderr(&output));
}

#[test]
fn a_file_of_another_kind_is_said_to_be_one_with_its_command() {
    let specs = repository("specs");
    let file = |name: &str| specs.join(name).display().to_string();
    for (arguments, expected) in [
        (["log", &file("scenarios/split-vote.toml")].as_slice(), "for `raftcheck ask`"),
        (&["validate", &file("corpus/vote-survives-a-crash.jsonl")], "for `raftcheck replay`"),
        (&["conform", "--trace", &file("configs/election-2.toml")], "for `raftcheck check`"),
        (&["merge", &file("baseline.toml")], "for `raftcheck check --baseline`"),
    ] {
        let output = run(arguments);
        assert_exit(&output, 2);
        let message = stderr(&output);
        let words = message.split_whitespace().filter(|word| *word != "|");
        let message = words.collect::<Vec<_>>().join(" ");
        assert!(message.contains(expected), "{arguments:?}: {message}");
    }
}
