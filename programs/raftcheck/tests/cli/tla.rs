//! The comparison with the TLA+ specification, ITF and DOT. A script stands in for Java.

use std::fs;
use std::path::Path;
use std::process::Output;

use raft_testing::{assert_exit, json, stderr, stdout};
use serde_json::json;
use tempfile::TempDir;

use crate::support::{SMALL, command, folder_with, raftcheck};

const SPECIFICATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/tla");
const FOLDER_OF_JAVA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tlc");

/// `Steps.tla` on one server, with a specification whose candidates do not reset their timer.
const STEPS: &str = include_str!("../tlc/steps.txt");
/// `Tuples.tla` on one server.
const TUPLES: &str = include_str!("../tlc/tuples.txt");
/// `Bounded.cfg` with the invariant `SomebodyHasAppliedNothing`.
const COUNTEREXAMPLE: &str = include_str!("../tlc/counterexample.txt");

fn folder_with_servers(servers: u8) -> TempDir {
    let keys = format!("servers = {servers}\nnetwork = \"any\"");
    folder_with(
        "small.toml",
        &SMALL.replace("servers = 3", &keys).replace("[bounds]", "[bounds]\ncrashes = 0"),
    )
    .0
}

/// Runs `raftcheck tla` with a TLC that prints this, and no Python.
fn tla(printed: &str, arguments: &[&str], folder: &Path) -> Output {
    let mut command = command(&["tla", "--spec", SPECIFICATION], folder);
    command.args(arguments).env("PATH", FOLDER_OF_JAVA).env("TLC_PRINTS", printed);
    command.output().expect("raftcheck was built")
}

fn steps(printed: &str) -> Output {
    tla(printed, &["small.toml", "--jar", "."], folder_with_servers(1).path())
}

fn clusters(printed: &str, folder: &TempDir) -> Output {
    tla(printed, &["--clusters", "small.toml", "--jar", "."], folder.path())
}

fn replay(printed: &str) -> Output {
    raftcheck(&["replay", "tlc.txt"], folder_with("tlc.txt", printed).0.path())
}

#[track_caller]
fn assert_says(output: &Output, code: i32, words: &str) {
    assert_exit(output, code);
    let text = stdout(output) + &stderr(output);
    assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(words), "{text}");
}

#[test]
fn a_difference_is_shown_with_both_answers_and_the_rule() {
    let output = steps(STEPS);
    let step = "server F0 [] c0 input n1 election timeout \
        raft-core L1 [-1] c1 applies -1 resets the election timer Raft.tla L1 [-1] c1 applies -1 see";
    assert_says(&output, 3, step);
    assert_says(&output, 3, "Figure 2, Candidates 1: a new candidate");
}

#[test]
fn steps_are_equal_only_if_tlc_has_compared_all_of_them() {
    let end = "Model checking completed. No error has been found.";
    let rows = |all: u8| format!("<<\"compared\", [all |-> {all}, different |-> 0]>>\n");
    assert_says(&steps(&(rows(14) + end)), 0, "EQUAL: each of 14 distinct");
    assert_says(&steps(&(rows(13) + end)), 2, "do not match the 14 exported transitions");
    assert_says(&steps(&(rows(14) + "Error: no memory")), 2, "TLC failed: Error: no memory");
}

#[test]
fn clusters_are_compared_by_their_tuples_and_not_only_counted() {
    let folder = folder_with_servers(1);
    assert_says(&clusters(TUPLES, &folder), 0, "small EQUAL 2 2");
    let other = TUPLES.replace("commitIndex |-> 1", "commitIndex |-> 0");
    assert_says(&clusters(&other, &folder), 3, "DIFFERENT 2 2 4 Only TLC reaches n1 L1 [-1] c0");
}

#[test]
fn a_counterexample_of_tlc_is_saved_and_replays() {
    let (folder, path) = (folder_with_servers(2), "raftcheck-traces/small.tlc.txt");
    assert_says(&clusters(COUNTEREXAMPLE, &folder), 1, &format!("raftcheck replay {path}"));
    assert_says(&raftcheck(&["replay", path], folder.path()), 0, "F1 v1 [-1 a1] c1 7 steps");
}

#[test]
fn a_replay_ends_where_raft_core_leaves_the_counterexample() {
    let output = replay(&COUNTEREXAMPLE.replace("commitIndex |-> 1", "commitIndex |-> 2"));
    assert_says(&output, 3, "DIFFERENT: n1 in state 7 of TLC raft-core L1 [-1 a1] c1");
}

#[test]
fn output_of_tlc_without_a_readable_trace_is_refused() {
    assert_says(&replay("TLC2 Version 2.15"), 2, "no trace found");
    assert_says(&replay(&COUNTEREXAMPLE.replace("n2", "s2")), 2, "state 1 is not Init");
    assert_says(&replay(&COUNTEREXAMPLE.replace("Receive", "Get")), 2, "state 3 has an unknown");
}

#[test]
fn missing_programs_are_named_and_never_a_pass() {
    let folder = folder_with_servers(1);
    let mut without_java = command(&["tla", "--spec", SPECIFICATION], folder.path());
    let output = without_java.env("PATH", folder.path()).output().expect("raftcheck was built");
    assert_says(&output, 2, "install Java");
    assert_says(&tla("", &[], folder.path()), 2, "install pip");
}

#[test]
fn a_download_with_another_checksum_is_refused() {
    let folder = folder_with_servers(1);
    fs::create_dir_all(folder.path().join("target/tla")).expect("the folder is ours");
    fs::write(folder.path().join("target/tla/tla2tools.jar"), "other").expect("the folder is ours");
    assert_says(&tla("", &[], folder.path()), 2, "does not have the checksum");
}

#[test]
fn an_export_is_compared_later_unless_a_part_is_missing() {
    let folder = folder_with_servers(1);
    let compare = || tla(STEPS, &["--exported", "out", "--jar", "."], folder.path());
    assert_exit(&raftcheck(&["tla", "small.toml", "--export", "out"], folder.path()), 0);
    assert_says(&compare(), 3, "DIFFERENT: 1 of 14");
    fs::remove_dir_all(folder.path().join("out/1")).expect("it was written");
    assert_says(&compare(), 2, "not a complete export");
}

#[test]
fn a_queued_disk_is_refused() {
    let output = tla("", &["persistence-2", "--export", "out"], folder_with_servers(1).path());
    assert_says(&output, 2, "does not cover persistence-2, which has a queued disk");
}

#[test]
fn itf_has_each_state_with_its_maps_sets_and_numbers() {
    let (folder, _) = folder_with("tlc.txt", COUNTEREXAMPLE);
    assert_exit(&raftcheck(&["replay", "tlc.txt", "--itf", "run.json"], folder.path()), 0);
    let states = &json(&folder.path().join("run.json"))["states"];
    let n1 = |state: usize| &states[state]["server"]["#map"][0][1];
    assert_eq!(states.as_array().map(Vec::len), Some(8));
    assert_eq!(n1(0)["matchIndex"], json!({ "#map": [] }));
    assert_eq!(n1(1)["votes"], json!({ "#set": ["n1"] }));
    assert_eq!(n1(7)["matchIndex"], json!({ "#map": [["n2", { "#bigint": "1" }]] }));
}

#[test]
fn the_graph_has_the_states_and_transitions_that_a_check_counts() {
    let folder = folder_with_servers(2);
    let check = ["check", "small.toml", "--network=bounded", "--no-symmetry", "--json=check.json"];
    raftcheck(&check, folder.path());
    let report = &json(&folder.path().join("check.json"))["configs"][0];
    let graph = stdout(&raftcheck(&["graph", "small.toml"], folder.path()));
    let edges = graph.matches(" -> ").count();
    assert_eq!(report["transitions"], edges);
    assert_eq!(report["distinct_states"], graph.matches("[label=").count() - edges);
}

#[test]
fn a_large_graph_is_refused() {
    let folder = folder_with_servers(3);
    let output = raftcheck(&["graph", "small.toml", "--most-states", "9"], folder.path());
    assert_says(&output, 2, "more than 9 states");
}
