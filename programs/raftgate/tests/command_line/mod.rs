//! `raftgate` as scripts use it: signals, pipes, files, and options with the same meaning in every
//! command.

#[cfg(target_os = "linux")]
mod chaos;
mod compare;
mod conform;
mod course_suite;
mod log;
mod model;
mod mutate;
mod repository;
mod run;
mod saved_files;
mod validate;

// These modules are shared with the tests of the suites.
#[path = "../../../../conformance/logs/tests/validate/cluster.rs"]
#[expect(dead_code, reason = "the suite of the logs needs more of it")]
mod cluster;
#[path = "../../../../conformance/logs/tests/column_log/cluster.rs"]
#[expect(dead_code, reason = "the suite of the column log needs more of it")]
mod column_log_cluster;
#[path = "../../../../conformance/logs/tests/column_log/support.rs"]
#[expect(dead_code, reason = "the suite of the column log needs more of it")]
mod column_log_files;
#[path = "../../../../conformance/conform/tests/conform/support.rs"]
#[expect(dead_code, reason = "the suite of conformance needs more of it")]
mod conform_traces;
#[path = "../../../../conformance/logs/tests/validate/logs.rs"]
#[expect(dead_code, reason = "the suite of the logs needs more of it")]
pub(crate) mod logs;
#[path = "../../../../conformance/logs/tests/server.rs"]
mod server;

use std::process::{Child, Command, Output, Stdio};

use raft_testing::{assert_exit, json, stderr, stdout};

const TRACE: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/corpus/vote-survives-a-crash.jsonl");

fn command(arguments: &[&str]) -> Command {
    let mut command = raft_testing::program(env!("CARGO_BIN_EXE_raftgate"));
    command.args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn run(arguments: &[&str]) -> Output {
    command(arguments).output().expect("raftgate was built")
}

fn start(arguments: &[&str]) -> Child {
    command(arguments).spawn().expect("raftgate was built")
}

mod signals {
    use raft_testing::{by_tier, end_with};

    use super::*;

    #[test]
    fn a_signal_ends_each_long_command_with_what_was_counted() {
        let directory = tempfile::tempdir().expect("a directory");
        for (number, (signal, arguments)) in [
            ("TERM", &["simulate", "--seeds", "0..1000000"][..]),
            // A single run of this command takes longer than the test waits.
            ("INT", &["simulate", "--seeds", "1", "--chaos", "10000h"]),
            ("INT", &["course-suite", "--seeds", "100000"]),
            // Its first step cannot be interrupted, and takes seconds without optimisation.
            ("INT", &["conform"]),
        ]
        .into_iter()
        .take(by_tier([3, 4]))
        .enumerate()
        {
            let path = directory.path().join(format!("{number}.json"));
            let file = path.display().to_string();
            let child = start(&[arguments, &["--json", &file]].concat());
            // A command that ignores the signal is killed, and then has no exit code.
            let (output, _) = end_with(signal, child);
            assert_exit(&output, 6);
            let out = stdout(&output);
            assert!(out.contains("INCOMPLETE: ") && out.contains("it was interrupted"), "{out}");
            // A slow run prints its progress, and nothing else.
            let stderr = stderr(&output);
            assert!(!stderr.contains("panicked") && !stderr.contains("error"), "{stderr}");
            assert_eq!(json(&path)["exit_code"], 6, "{arguments:?}");
        }
    }
}

#[test]
fn a_reader_that_goes_away_is_no_error_and_the_verdict_stands() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("r.json");
    let path = file.display().to_string();
    for arguments in [
        &["conform", "--trace", TRACE, "--json", &path][..],
        &["simulate", "--seeds", "1", "--list"],
        &["course-suite", "--list"],
        &["course-suite", "BasicAgree", "--seeds", "1"],
    ] {
        let mut child = start(arguments);
        drop(child.stdout.take());
        let output = child.wait_with_output().expect("it ends");
        assert_exit(&output, 0);
        // A slow run prints its progress, and nothing else.
        let stderr = stderr(&output);
        assert!(!stderr.contains("panicked") && !stderr.contains("error"), "{stderr}");
    }
    assert_eq!(json(&file)["verdict"], "CONFORMS");
}

#[test]
#[cfg(target_os = "linux")]
fn a_full_device_is_said_in_one_message() {
    for arguments in [
        &["simulate", "--seeds", "1"][..],
        &["course-suite", "--list"],
        &["course-suite", "BasicAgree", "--seeds", "1"],
        &["conform", "--trace", TRACE],
        &["log", TRACE],
    ] {
        let full = std::fs::File::options().write(true).open("/dev/full").expect("a device");
        let output = command(arguments).stdout(full).output().expect("it ends");
        assert_exit(&output, 2);
        let message = stderr(&output);
        assert!(message.contains("No space left") && !message.contains("panicked"), "{message}");
    }
}

#[test]
fn what_cannot_be_written_is_known_before_the_work_begins() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("file");
    std::fs::write(&file, "").expect("the directory is ours");
    let (exists, below) = (file.display().to_string(), file.join("below").display().to_string());
    for arguments in [
        &["conform", "--json", &below][..],
        &["conform", "--save", &below],
        &["conform", "--save", &exists],
        &["simulate", "--seeds", "1000000", "--json", &below],
        &["simulate", "--seeds", "1000000", "--save", &below],
        &["simulate", "--seeds", "1000000", "--save", &exists],
        &["course-suite", "--seeds", "1000000", "--json", &exists],
        &["course-suite", "--seeds", "1000000", "--keep-failures", &below],
    ] {
        let output = run(arguments);
        assert_exit(&output, 2);
        assert!(output.stdout.is_empty(), "{arguments:?}");
    }
    let left = std::fs::read_dir(directory.path()).expect("a directory").count();
    assert_eq!(left, 1, "nothing is left behind");
}

#[test]
fn results_on_standard_output_are_nothing_but_json() {
    for arguments in [
        &["conform", "--trace", TRACE][..],
        &["simulate", "--seeds", "1"],
        &["course-suite", "BasicAgree", "--seeds", "1"],
    ] {
        let output = run(&[arguments, &["--json", "-"]].concat());
        assert_exit(&output, 0);
        let results: serde_json::Value =
            serde_json::from_slice(&output.stdout).expect("nothing but JSON");
        assert_eq!(results["exit_code"], 0, "{arguments:?}");
        assert!(!output.stderr.is_empty(), "the text goes to stderr");
    }
    let output = run(&["log", TRACE, "--json", "-"]);
    assert_exit(&output, 0);
    let out = stdout(&output);
    let is_json = |line: &str| serde_json::from_str::<serde_json::Value>(line).is_ok();
    assert!(out.lines().count() > 5 && out.lines().all(is_json), "{out}");
}

#[test]
fn an_option_without_effect_is_refused() {
    for arguments in [
        &["conform", "--trace", "x", "--threads", "2"][..],
        &["conform", "--force"],
        &["course-suite", "--list", "--seeds", "3"],
        &["course-suite", "--list", "--threads", "3"],
        &["log", "x", "--json", "-", "--width", "80"],
        &["log", "x", "--stats", "--wrap"],
        &["simulate", "--json", "-", "--force"],
        &["simulate", "--jobs", "2", "--threads", "2"],
        &["simulate", "--threads", "0"],
    ] {
        let output = run(arguments);
        assert_exit(&output, 2);
        assert!(output.stdout.is_empty(), "{arguments:?}");
    }
}

#[test]
fn a_time_limit_without_a_unit_is_in_seconds() {
    let output = run(&["simulate", "--seeds", "1000000", "--time-limit", "0.01"]);
    assert_exit(&output, 6);
    let out = stdout(&output);
    assert!(out.contains("INCOMPLETE: ") && out.contains("the time limit was reached"), "{out}");
}

#[test]
fn the_version_names_the_program() {
    assert!(stdout(&run(&["--version"])).starts_with("raftgate "));
}
