//! A repository in a temporary folder, in which `raftgate` runs.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use raft_testing::{assert_exit, stderr, stdout};
use tempfile::TempDir;

use super::command;

pub(super) struct Repository(TempDir);

impl Repository {
    /// Creates a repository with these files: their names and their texts.
    pub(super) fn with(files: &[(&str, &str)]) -> Repository {
        let repository = Repository(tempfile::tempdir().expect("a folder"));
        for (name, text) in files {
            repository.write(name, text);
        }
        repository
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("it can be made");
        fs::write(path, text).expect("it can be written");
    }

    /// Writes a shell script that can be run.
    pub(super) fn write_program(&self, name: &str, script: &str) {
        // A file that this process has written may still be open in the child of another test.
        self.write(&format!("{name}.text"), &format!("#!/bin/sh\n{script}\n"));
        self.shell(&format!("cp {name}.text {name}; chmod 755 {name}"));
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("it is there")
    }

    pub(super) fn shell(&self, line: &str) {
        let status = Command::new("sh").args(["-ec", line]).current_dir(&self.0).status();
        assert!(status.expect("there is a shell").success(), "{line}");
    }

    /// Runs `raftgate`, and asserts its exit code and some words of its output. Returns all of the output.
    #[track_caller]
    pub(super) fn says(&self, arguments: &str, code: i32, words: &str) -> String {
        let mut raftgate = command(&arguments.split_whitespace().collect::<Vec<_>>());
        let output = raftgate.current_dir(&self.0).env("CARGO_TARGET_DIR", "target").output();
        let output = output.expect("raftgate was built");
        assert_exit(&output, code);
        let text = stdout(&output) + &stderr(&output);
        assert!(text.contains(words), "{text}");
        text
    }
}
