//! proptest's variables in `check`. It reads them once, so each case starts this program again.

use std::process::Command;

use checked_raft::{Check, State};

/// A snapshot loses a part of it, once it has had a large command.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
struct Sum {
    total: u64,
    #[serde(skip)]
    unsaved: u64,
}

impl State for Sum {
    type Command = u64;
    type Answer = ();
    type Query = ();
    type Reply = u64;

    fn apply(&mut self, amount: u64) {
        self.total += amount;
        self.unsaved += u64::from(amount >= HARMFUL);
    }

    fn query(&self, (): ()) -> u64 {
        self.total + self.unsaved
    }
}

/// The least command that shows the bug.
const HARMFUL: u64 = 10;

/// The tests below run this one with their variables.
#[test]
fn only_a_large_command_shows_the_bug() {
    let given = std::env::var("LARGEST_COMMAND").ok().map(|it| it.parse().unwrap());
    let largest = given.unwrap_or(HARMFUL);
    let check = Check::<Sum>::new(0..=largest, checked_raft::proptest::strategy::Just(()));
    let result = if given.is_some() { check.run() } else { check.regressions(None).run() };
    assert_eq!(result.is_err(), largest >= HARMFUL);
    match result {
        Ok(coverage) => println!("<{} cluster runs>", coverage.cluster_runs),
        Err(finding) => println!("<{finding}>"),
    }
}

/// Returns the result of a check in an empty directory, and whether it has stored a run.
fn check(largest_command: u64, variables: &[(&str, &str)]) -> (String, bool) {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "proptest_variables::only_a_large_command_shows_the_bug", "--nocapture"])
        .envs([("LARGEST_COMMAND", &*largest_command.to_string()), ("PROPTEST_RNG_SEED", "1")])
        .envs(variables.iter().copied())
        .current_dir(&directory)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let result = &text[text.find('<').expect(&text)..=text.rfind('>').unwrap()];
    (result.to_owned(), directory.path().join("raft-regressions").exists())
}

#[test]
fn the_number_of_cases_scales_the_runs() {
    assert_eq!(check(HARMFUL - 1, &[("PROPTEST_CASES", "101")]).0, "<2 cluster runs>");
}

#[test]
fn a_seed_repeats_a_run_that_is_not_shrunk() {
    let unshrunk =
        |seed| check(1000, &[("PROPTEST_RNG_SEED", seed), ("PROPTEST_MAX_SHRINK_ITERS", "0")]).0;
    assert_eq!(unshrunk("1"), unshrunk("1"));
    assert_ne!(unshrunk("1"), unshrunk("2"));
    assert!(unshrunk("1").len() > check(1000, &[]).0.len());
}

#[test]
fn a_failure_is_stored_unless_persistence_is_disabled() {
    assert!(check(1000, &[]).1);
    assert!(!check(1000, &[("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")]).1);
}
