//! The Raft in Python with its driver, and versions of them with mistakes.

use std::path::Path;
use std::process::Output;

use itertools::Itertools as _;
use raft_testing::{assert_exit, stderr, stdout};
use tempfile::TempDir;

use crate::support::raftcheck;

const FILES: [(&str, &str); 2] = [
    ("raft.py", include_str!("../../../../other-rafts/languages/python/example/raft.py")),
    ("driver.py", include_str!("../../../../other-rafts/languages/python/example/driver.py")),
];

/// The command of the driver.
pub(crate) const DRIVER: &str = "python3 -B driver.py";

/// A timeout that only a driver that hangs can reach.
pub(crate) const LONG_TIMEOUT: &str = "--driver-timeout=2m";

/// Bounds whose exploration takes a moment.
pub(crate) const ONE_TERM: &str = "--terms 1 --commands 0";

/// A folder with the two files.
pub(crate) struct Python(TempDir);

impl Python {
    pub(crate) fn correct() -> Python {
        let python = Python(TempDir::new().expect("a temporary folder"));
        for (name, text) in FILES {
            python.write(name, text);
        }
        python
    }

    /// Returns the files with one text replaced.
    pub(crate) fn with(old: &str, new: &str) -> Python {
        Python::correct().and(old, new)
    }

    pub(crate) fn and(self, old: &str, new: &str) -> Python {
        let mut found = 0;
        for (name, _) in FILES {
            let text = self.read(name);
            found += text.matches(old).count();
            self.write(name, text.replace(old, new));
        }
        assert_eq!(found, 1, "{old}");
        self
    }

    /// Returns a Raft that runs a statement at each heartbeat, which only leaders have.
    pub(crate) fn at_heartbeat(statement: &str) -> Python {
        Python::with(
            "def heartbeat(self):",
            &format!("def heartbeat(self):\n        import os, signal\n        {statement}"),
        )
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path().join(name)).expect("the file was written")
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.path().join(name), content).expect("the folder is ours");
    }

    /// Runs raftcheck with these words and the driver.
    pub(crate) fn run(&self, words: &str) -> Output {
        let arguments =
            words.split_whitespace().chain(["--driver", DRIVER, LONG_TIMEOUT]).collect_vec();
        raftcheck(&arguments, self.path())
    }

    /// Checks one term, with further options.
    pub(crate) fn check(&self, options: &str) -> Output {
        self.run(&format!("check {ONE_TERM} {options}"))
    }
}

/// Returns whether the program said this, wherever its lines end.
pub(crate) fn says(output: &Output, part: &str) -> bool {
    let text = stdout(output) + &stderr(output);
    text.split_whitespace().filter(|word| *word != "|").join(" ").contains(part)
}

/// Asserts the exit code, and that the program said all this, wherever its lines end.
#[track_caller]
pub(crate) fn assert_says(output: &Output, code: i32, parts: &[&str]) {
    assert_exit(output, code);
    let text = stdout(output) + &stderr(output);
    for part in parts {
        assert!(says(output, part), "{part:?} is not in:\n{text}");
    }
}
