//! The programs under test, and their output.

use std::process::{Command, Output, Stdio};

pub(crate) const RAFTD: &str = env!("CARGO_BIN_EXE_raftd");
pub(crate) const RAFTCTL: &str = env!("CARGO_BIN_EXE_raftctl");

pub(crate) fn raftd(arguments: &[&str]) -> Command {
    command(RAFTD, arguments)
}

pub(crate) fn raftctl(arguments: &[&str]) -> Command {
    command(RAFTCTL, arguments)
}

/// Returns a command that takes neither input nor settings from whoever runs the tests.
fn command(program: &str, arguments: &[&str]) -> Command {
    let mut command = raft_testing::program(program);
    command.args(arguments).stdin(Stdio::null());
    command.env_remove("RAFTCTL_SERVERS").env_remove("NOTIFY_SOCKET");
    command
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[track_caller]
pub(crate) fn assert_exit(output: &Output, code: i32) {
    let (out, err) = (stdout(output), stderr(output));
    assert_eq!(output.status.code(), Some(code), "stdout:\n{out}\nstderr:\n{err}");
}

/// Checks the exit code of a program, and that its standard error contains all these phrases.
#[track_caller]
pub(crate) fn assert_failure(output: &Output, code: i32, phrases: &[&str]) {
    assert_exit(output, code);
    let said = stderr(output);
    for phrase in phrases {
        assert!(flat(&said).contains(&flat(phrase)), "\"{phrase}\" is not in: {said}");
    }
}

/// Removes the frame and the white space of a report for terminals, because line breaks can be
/// inside words.
pub(crate) fn flat(text: &str) -> String {
    text.chars().filter(|c| !c.is_whitespace() && !"|\u{2502}".contains(*c)).collect()
}
