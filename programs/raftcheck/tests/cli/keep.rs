//! Keeping a counterexample, with the command that its check prints.

use std::path::{Path, PathBuf};

use raft_checker::evidence::mutants;
use raft_checker::runs::corpus::{self, Counterexample};
use raft_core::Paper;
use raft_testing::{assert_exit, by_tier, stderr, stdout};
use tempfile::TempDir;

use crate::support::raftcheck;

const LEADERS: &str = "n1 leads and n2 leads implies n1 term != n2 term";

fn clone() -> TempDir {
    let folder = TempDir::new().unwrap();
    std::fs::create_dir_all(folder.path().join(corpus::FOLDER)).unwrap();
    folder
}

fn kept(folder: &Path) -> Vec<PathBuf> {
    corpus::paths(&folder.join(corpus::FOLDER)).unwrap()
}

/// Runs a check, and then the `keep` command that it prints. Returns the output of that.
fn check_and_keep(arguments: &[&str], folder: &Path) -> String {
    let text = stdout(&raftcheck(arguments, folder));
    let (_, rest) = text.split_once(": raftcheck keep ").expect(&text);
    let output = raftcheck(&["keep", rest.lines().next().unwrap()], folder);
    assert_exit(&output, 0);
    stdout(&output).replace('\n', " ")
}

fn assert_tests_for(id: &str, arguments: &[&str]) {
    let folder = clone();
    let said = check_and_keep(arguments, folder.path());
    assert!(
        said.contains(&format!("With the mutant {id}")) && said.contains("It passes"),
        "{said}"
    );
    let trace = Counterexample::read(&kept(folder.path())[0]).unwrap();
    let mutant = mutants::all().into_iter().find(|it| it.id == id).unwrap();
    assert!(trace.recurrence(&mutant).is_some() && trace.recurrence(&Paper).is_none(), "{id}");
}

#[test]
fn the_trace_of_a_mutant_fails_with_it_and_passes_without_it() {
    let ids = "EL-01 EL-02 EL-04 RE-06 CO-01b PE-03 SN-02 RD-11 P-06c R-02";
    for id in ids.split(' ').take(by_tier([3, 10])) {
        assert_tests_for(id, &["mutants", id, "--show"]);
    }
}

#[test]
fn the_traces_of_an_invariant_and_of_a_wrong_step_are_kept_alike() {
    assert_tests_for("EL-02", &["check", "--mutant", "EL-02", "--invariant", LEADERS]);
    assert_tests_for("EL-02", &["steps", "votes", "--mutant", "EL-02"]);
}

#[test]
fn a_trace_that_breaks_no_built_in_property_fails_by_its_own_invariant() {
    let check = ["check", "--servers", "2", "--invariant", "n1 term < 2"];
    let said = check_and_keep(&check, clone().path());
    assert!(said.contains("It FAILS now: `n1 term < 2` is violated"), "{said}");
}

#[test]
fn a_kept_trace_is_neither_overwritten_nor_kept_twice() {
    let folder = clone();
    for invariant in ["n1 term < 1", "n1 term < 1", "n2 term < 1"] {
        let check = ["check", "--servers", "2", "--threads", "1", "--invariant", invariant];
        check_and_keep(&check, folder.path());
        std::fs::remove_dir_all(folder.path().join("raftcheck-traces")).unwrap();
    }
    assert_eq!(kept(folder.path()).len(), 2);
}

#[test]
fn what_is_not_a_usable_trace_is_not_kept() {
    let good = include_str!("../../../../specs/corpus/vote-survives-a-crash.jsonl");
    let folder = clone();
    for (text, name, message) in [
        ("", "a", "not a cluster trace"),
        (&good[..good.len() / 2], "a", "truncated"),
        (&good.replace("\"servers\":3", "\"servers\":60"), "a", "1 to 5 servers"),
        (&good.replace("\"server\":", "\"server\":1"), "a", "none of its steps is possible"),
        (good, "../a", "not a file name"),
    ] {
        std::fs::write(folder.path().join("trace.jsonl"), text).unwrap();
        let output = raftcheck(&["keep", "trace.jsonl", "--name", name], folder.path());
        assert_exit(&output, 2);
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
    }
    assert_eq!(kept(folder.path()), Vec::<PathBuf>::new());
}
