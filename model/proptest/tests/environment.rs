//! proptest's variables. It reads them once, so each case starts this program again.

use std::cell::Cell;
use std::process::Command;

use raft_proptest::check_runs;

use crate::{TINY, anything, one_leader};

/// Runs the test below with a variable, in an empty directory. Returns its output, and whether it stored a run.
fn with(variables: &[(&str, &str)]) -> (String, bool) {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "environment::a_property_is_checked", "--nocapture"])
        .envs(
            [("PROPTEST_CASES", "8"), ("PROPTEST_RNG_SEED", "1")].iter().chain(variables).copied(),
        )
        .env_remove("CARGO_MANIFEST_DIR")
        .current_dir(&directory)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (text, directory.path().join("proptest-regressions").exists())
}

#[test]
fn a_property_is_checked() {
    let (states, is_false) = (Cell::new(0), std::env::var_os("FALSE_PROPERTY").is_some());
    check_runs(3, |cluster| {
        states.set(states.get() + 1);
        if is_false { one_leader(cluster) } else { Ok(()) }
    });
    assert!(states.get() > 0);
}

#[test]
#[should_panic(expected = "VACUOUS: no run has exercised the property leader-completeness.")]
fn a_listed_property_that_no_run_exercises_fails() {
    anything().check_runs_in(&format!("properties = ['leader-completeness']\n{TINY}"));
}

const FALSE: (&str, &str) = ("FALSE_PROPERTY", "1");

#[test]
fn a_true_property_passes_with_a_timeout_or_a_fork() {
    for variable in [("PROPTEST_TIMEOUT", "600000"), ("PROPTEST_FORK", "true")] {
        let (text, _) = with(&[variable]);
        assert!(text.contains("1 passed"), "{text}");
    }
}

#[test]
fn a_failure_is_stored_unless_persistence_is_disabled() {
    assert!(with(&[FALSE]).1);
    let (text, is_stored) = with(&[FALSE, ("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")]);
    assert!(text.contains("two leaders") && !is_stored, "{text}");
}

#[test]
fn shrinking_can_be_limited() {
    let rows = |variables| with(variables).0.lines().filter(|it| it.contains(" | ")).count();
    assert!(rows(&[FALSE, ("PROPTEST_MAX_SHRINK_ITERS", "0")]) > rows(&[FALSE]));
}
