//! `raftgate mutate`, with a script in the place of cargo-mutants.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use tempfile::TempDir;

/// It knows three changes. The golden scripts notice the first, the other tests the second, and nobody the third.
const TOOL: &str = r#"#!/bin/sh
out=target/raftgate/mutate/mutants.out
mkdir -p $out
change() { echo "model/core/src/a.rs:$1:3: replace + with - in f$1"; }
case "$*" in
    *--version*) echo cargo-mutants 27.1.0 ;;
    *--list*) change 1; change 2; change 3 ;;
    *golden::*) printf '%s\n' "$@" > asked; change 1 > $out/caught.txt; exit "$(cat code)" ;;
    *) change 2 > $out/timeout.txt; exit 3 ;;
esac
"#;

struct Repository(TempDir);

impl Repository {
    fn new() -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        let tool = "target/raftgate/mutate/bin/cargo-mutants";
        // A file that this process has written may still be open in the child of another test.
        repository.write("target/raftgate/mutate/bin/text", TOOL);
        repository.shell(&format!("cp target/raftgate/mutate/bin/text {tool}"));
        fs::set_permissions(repository.0.path().join(tool), fs::Permissions::from_mode(0o755))
            .unwrap();
        repository.write("model/core/src/a.rs", "a + 1\na + 2\n  a + 3\n");
        repository.write("specs/gate.toml", "check = []\n[budgets]\n[sources]");
        repository.write("specs/mutations.toml", "");
        repository.write("code", "2");
        repository
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn shell(&self, line: &str) {
        assert!(
            Command::new("sh").args(["-ec", line]).current_dir(&self.0).status().unwrap().success()
        );
    }

    fn explain(&self, lines: &[u8]) {
        let explanation = |line: &u8| {
            format!(
                "[[harmless]]\nchange = 'replace + with - in f{line}'\nline = 'a + {line}'\nbecause = 'Unused.'\n"
            )
        };
        self.write("specs/mutations.toml", &lines.iter().map(explanation).collect::<String>());
    }

    #[track_caller]
    fn says(&self, arguments: &str, code: i32, words: &str) {
        let mut raftgate = Command::new(env!("CARGO_BIN_EXE_raftgate"));
        raftgate.args(arguments.split(' ')).current_dir(&self.0).env_remove("CARGO_TARGET_DIR");
        let output = raftgate.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && text.contains(words),
            "{}: {text}",
            output.status
        );
    }
}

#[test]
fn a_change_that_nobody_notices_is_named_with_its_line() {
    Repository::new().says("mutate --write", 5, "a.rs:3:3: replace + with - in f3\n    a + 3\n");
}

#[test]
fn an_explained_change_passes_once_the_page_has_it() {
    let repository = Repository::new();
    repository.explain(&[3]);
    repository.says("mutate", 5, "is out of date");
    repository.says("mutate --write", 0, "WATCHED: of 3 changes, 2 fail a test");
    assert!(repository.read("specs/mutations.md").ends_with("a + 3\n```\n\nUnused.\n"));
    repository.says("mutate", 0, "WATCHED");
}

#[test]
fn an_explanation_of_what_is_noticed_has_to_go() {
    let repository = Repository::new();
    repository.explain(&[1, 3]);
    repository.says("mutate --write", 5, "noticed or gone: replace + with - in f1");
}

#[test]
fn tests_that_fail_without_a_change_give_no_verdict() {
    let repository = Repository::new();
    repository.write("code", "4");
    repository.says("mutate", 6, "needs tests that pass");
}

#[test]
fn a_resumed_run_tries_what_was_unnoticed_or_has_changed() {
    let repository = Repository::new();
    repository.says("mutate", 5, "Trying 3 changes with the golden");
    repository.write("model/core/src/a.rs", "b + 1\na + 2\n  a + 3\n");
    repository.says("mutate --resume", 5, "Trying 2 changes with the golden");
    assert!(repository.read("asked").contains(r"--re=^model/core/src/a\.rs:1:3: replace \+ with"));
}

#[test]
fn the_gate_changes_the_lines_of_a_file_that_git_does_not_know_yet() {
    let repository = Repository::new();
    repository.shell("touch Cargo.toml Cargo.lock; git init -q");
    repository.shell("git -c user.name=a -c user.email=a commit -qm a --allow-empty --no-gpg-sign");
    repository.says("run --since HEAD --list", 0, "mistakes in the changed lines");
    repository.says("mutate --since HEAD", 5, "UNNOTICED");
    assert!(repository.read("target/raftgate/mutate/changed.diff").contains("+1,3 @@\n+a + 1\n"));
}
