//! `raftgate mutate`, with a script in the place of cargo-mutants.

use super::repository::Repository;

/// It knows three changes. The golden scripts notice the first, the other tests the second, and nobody the third.
const TOOL: &str = r#"
out=target/raftgate/mutate/mutants.out
mkdir -p $out
change() { echo "model/core/src/a.rs:$1:3: replace + with - in f$1"; }
case "$*" in
    *--version*) echo cargo-mutants 27.1.0 ;;
    *--list*) change 1; change 2; change 3 ;;
    *golden::*) printf '%s\n' "$@" > asked; change 1 > $out/caught.txt; exit "$(cat code)" ;;
    *raft-comparison-case*) test -s "$RAFT_COMPARISON_RECORDING" && change 1 > $out/caught.txt ;;
    *) change 2 > $out/timeout.txt; exit 3 ;;
esac
"#;

fn repository() -> Repository {
    let repository = Repository::with(&[
        ("model/core/src/a.rs", "a + 1\na + 2\n  a + 3\n"),
        ("specs/gate.toml", "check = []\n[budgets]\n[sources]"),
        ("specs/mutations.toml", ""),
        ("code", "2"),
    ]);
    repository.write_program("target/raftgate/mutate/bin/cargo-mutants", TOOL);
    repository
}

fn explain(repository: &Repository, lines: &[u8]) {
    let explanation = |line: &u8| {
        format!(
            "[[harmless]]\nchange = 'replace + with - in f{line}'\nline = 'a + {line}'\nbecause = 'Unused.'\n"
        )
    };
    repository.write("specs/mutations.toml", &lines.iter().map(explanation).collect::<String>());
}

#[test]
fn a_change_that_nobody_notices_is_named_with_its_line() {
    repository().says("mutate --write", 5, "a.rs:3:3: replace + with - in f3\n    a + 3\n");
}

#[test]
fn an_explained_change_passes_once_the_page_has_it() {
    let repository = repository();
    explain(&repository, &[3]);
    repository.says("mutate", 5, "is out of date");
    repository.says("mutate --write", 0, "WATCHED: of 3 mutations, 2 fail a test");
    assert!(repository.read("specs/mutations.md").ends_with("a + 3\n```\n\nUnused.\n"));
    repository.says("mutate", 0, "WATCHED");
}

#[test]
fn an_explanation_of_what_is_noticed_has_to_go() {
    let repository = repository();
    explain(&repository, &[1, 3]);
    repository.says("mutate --write", 5, "now caught or gone: replace + with - in f1");
}

#[test]
#[ignore = "merge: the recording takes long in an unoptimised build"]
fn the_comparison_has_its_own_part_of_the_page_and_tries_only_what_a_step_uses() {
    let repository = repository();
    repository.write("model/core/src/a.rs", "fn step() {\n    a + 2 }\nfn show() { a + 3 }\n");
    repository.says("mutate --write", 5, "UNNOTICED");
    let of_tests = repository.read("specs/mutations.md");
    let reason = "change = 'replace + with - in f2'\nline = 'a + 2 }'\nbecause = 'Unused.'";
    repository.write("specs/mutations.toml", &format!("[[same_answers]]\n{reason}"));
    let said =
        repository.says("mutate --compare --write", 0, "1 fail differential testing, 1 are out");
    assert!(said.contains("Testing 2 mutations with the differential test"), "{said}");
    let page = repository.read("specs/mutations.md");
    assert!(page.starts_with(&of_tests) && page.contains("Not tried: `show`."), "{page}");
    repository.says("mutate --write", 5, "UNNOTICED");
    assert_eq!(repository.read("specs/mutations.md"), page);
}

#[test]
fn tests_that_fail_without_a_change_give_no_verdict() {
    let repository = repository();
    repository.write("code", "4");
    repository.says("mutate", 6, "needs passing tests");
}

#[test]
fn a_resumed_run_tries_what_was_unnoticed_or_has_changed() {
    let repository = repository();
    repository.says("mutate", 5, "Testing 3 mutations with the golden");
    repository.write("model/core/src/a.rs", "b + 1\na + 2\n  a + 3\n");
    repository.says("mutate --resume", 5, "Testing 2 mutations with the golden");
    assert!(repository.read("asked").contains(r"--re=^model/core/src/a\.rs:1:3: replace \+ with"));
}

#[test]
#[ignore = "merge: needs git"]
fn the_gate_changes_the_lines_of_a_file_that_git_does_not_know_yet() {
    let repository = repository();
    repository.shell("touch Cargo.toml Cargo.lock; git init -q");
    repository.shell("git -c user.name=a -c user.email=a commit -qm a --allow-empty --no-gpg-sign");
    repository.says("run --since HEAD --list", 0, "mistakes in the changed lines");
    repository.says("mutate --since HEAD", 5, "UNNOTICED");
    assert!(repository.read("target/raftgate/mutate/changed.diff").contains("+1,3 @@\n+a + 1\n"));
}
