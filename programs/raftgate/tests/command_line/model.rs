//! `raftgate model`: its verdicts, exit codes and reports.

use raft_testing::{assert_exit, parse_json, stderr, stdout};

use super::run;

#[test]
fn a_model_that_holds_exits_with_0_and_reports_its_states() {
    let output = run(&["model", "lifecycle", "stranger-3", "--json", "-"]);
    assert_exit(&output, 0);
    let report = parse_json(&stdout(&output));
    assert_eq!(report["verdict"], "HOLDS");
    assert!(report["configurations"][0]["distinct_states"].as_u64() > Some(1000), "{report}");
}

#[test]
fn a_counterexample_exits_with_1_and_reads_as_numbered_steps() {
    let output =
        run(&["model", "lifecycle", "fixed-restored-unmount-3", "--without", "bootstrap-request"]);
    assert_exit(&output, 1);
    let text = stdout(&output);
    assert!(text.contains("  1. Stop and wipe all pods, and restore a backup at pod 0."), "{text}");
}

#[test]
fn a_time_limit_makes_the_verdict_incomplete() {
    assert_exit(&run(&["model", "lifecycle", "--larger", "--time-limit", "1ms"]), 6);
}

#[test]
fn a_misspelt_name_checks_nothing_and_suggests_the_right_one() {
    for (wrong, right) in [
        ("recovr-5", "recover-5"),
        ("--without=keep-askin", "keep-asking"),
        ("--property=one-clustr", "one-cluster"),
    ] {
        let output = run(&["model", "lifecycle", wrong]);
        assert_exit(&output, 2);
        assert!(stderr(&output).contains(right), "{}", stderr(&output));
    }
}

#[test]
#[ignore = "merge: a search of the log model"]
fn the_log_store_survives_damage_with_strict_durability() {
    let output = run(&["model", "log", "damage-strict"]);
    assert_exit(&output, 0);
    assert!(stdout(&output).contains("\nHOLDS: "), "{}", stdout(&output));
}

#[test]
fn the_requests_model_runs_and_has_no_guards() {
    assert_exit(&run(&["model", "requests", "snapshots"]), 0);
    assert_exit(&run(&["model", "requests", "--without", "keep-asking"]), 2);
}
