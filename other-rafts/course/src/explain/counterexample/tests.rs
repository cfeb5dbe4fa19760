//! Explanations of the runs in `tests/recorded`: one for each bug that is planted in our own Raft. They need no Go.
//!
//! `BLESS=1 cargo test-crate raft-course recorded` records the runs that are missing, with Go.

#[path = "../../../tests/subjects/mistakes.rs"]
mod mistakes;

use std::fs;
use std::time::Duration;

use itertools::Itertools as _;
use raft_cli::interrupt::Interrupt;
use serde_json::{Value, json};

use self::mistakes::{Bug, mistakes};
use super::{Counterexample, Damage, Failure, RunRecord};
use crate::build::go::Go;
use crate::build::solution::find;
use crate::check::check;
use crate::shared::options::Options;
use crate::shared::stage::Stage;
use crate::tests::subject::{in_tests, subject};

/// The most steps of a healing that are kept.
const MAX_HEALING: usize = 30;

/// Finds a run, and returns it with a line for each step.
fn record(bug: &Bug) -> String {
    let copy = subject(|right| bug.files(right));
    let is_named = |stage: &Stage| stage.to_string().starts_with(&bug.stage);
    let options = Options {
        stages: &Stage::ALL.into_iter().filter(is_named).collect_vec(),
        time_limit: Duration::from_mins(5),
        memory_limit: 1 << 30,
        threads: 2,
        race: false,
        interrupt: &Interrupt::default(),
        progress: &|_| {},
    };
    let report = check(&Go::find().unwrap(), &find(copy.path()).unwrap()[0], &options).unwrap();
    let Some(Counterexample { mut played, servers, .. }) = report.finding else {
        panic!("nothing is found")
    };
    played.steps.truncate(played.folded().count() + MAX_HEALING);
    let steps = played.steps.iter().map(|it| pruned(json!(it))).join(",\n");
    let (failure, start) = (json!(played.failure), pruned(json!(played.start)));
    format!(
        "[{servers}, {{\"failure\": {failure},\n\"start\": {start},\n\"steps\": [\n{steps}\n]}}]\n"
    )
}

/// Leaves out the fields that have their default. An empty log is not an unknown one.
fn pruned(value: Value) -> Value {
    let is_default = |(key, it): &(String, Value)| {
        let is_empty = [json!(""), json!(false), json!([]), json!({})].contains(it);
        it.is_null() || is_empty && !["log", "entries", "method"].contains(&key.as_str())
    };
    match value {
        Value::Array(all) => all.into_iter().map(pruned).collect(),
        Value::Object(all) => all
            .into_iter()
            .filter(|it| !is_default(it))
            .map(|(key, it)| (key, pruned(it)))
            .collect(),
        other => other,
    }
}

fn explained(recording: &str) -> String {
    let (servers, played) = serde_json::from_str(recording).unwrap();
    Counterexample::of_record(played, servers).unwrap().show(100)
}

fn report_of(name: &str) -> String {
    explained(&fs::read_to_string(in_tests(&format!("recorded/{name}.json"))).unwrap())
}

#[test]
fn every_recorded_run_is_explained_and_no_look_at_is_on_right_code() {
    let complaint = |(name, bug): (String, Bug)| {
        let path = in_tests(&format!("recorded/{name}.json"));
        if std::env::var_os("BLESS").is_some() && !path.exists() {
            fs::write(&path, record(&bug)).unwrap();
        }
        let Ok(text) = fs::read_to_string(path) else {
            return Some(format!("{name} has no run: see the top of this file"));
        };
        Some(format!("{name}: {}", bug.complaint(&explained(&text))?))
    };
    let complaints = mistakes().into_iter().filter_map(complaint).join("\n\n");
    assert!(complaints.is_empty(), "{complaints}");
}

#[test]
fn a_test_that_ends_in_its_harness_confirms_no_panic() {
    let confirms = |function| {
        let failure = Some(Failure { damage: Damage::Panic, text: String::new() });
        let played = RunRecord { failure, ..RunRecord::default() };
        let mut found = Counterexample::of_record(played, 3).unwrap();
        found.compare(&format!("panic: x\n\ngoroutine 1:\n{function}()\n\ta.go:1\n"));
        found.confirmed
    };
    assert!(confirms("course/raft.(*Raft).Start"));
    assert!(!confirms("course/raft_test.(*service).read"));
}

#[test]
fn a_run_without_messages_says_nothing_of_messages() {
    let report = report_of("begins-without-a-first-entry");
    assert!(!report.contains("message"), "{report}");
}

#[test]
fn a_panic_gets_advice_on_the_network_only_if_a_message_is_lost_or_late() {
    let is_advised = |name| report_of(name).contains("must tolerate lost, delayed and reordered");
    for name in ["reads-beyond-its-log", "expects-no-late-reply", "reads-below-its-snapshot"] {
        assert!(is_advised(name), "{name}");
    }
    assert!(!is_advised("panics-at-its-first-heartbeat"));
}

#[test]
fn a_snapshot_that_goes_back_without_a_request_is_not_blamed_on_its_handler() {
    let report = report_of("moves-its-service-backwards");
    assert!(!report.contains("in InstallSnapshot"), "{report}");
}
