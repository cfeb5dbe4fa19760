//! The layered search: its verdicts and reports, and the options that need the exact search.

use std::path::Path;
use std::process::Output;

use itertools::Itertools as _;
use raft_testing::{assert_exit, json, stderr, stdout};

use crate::support::{counts, folder_with, raftcheck};

const TINY: &str = "servers = 2\nbounds = { terms = 2, commands = 1 }\n";

/// Runs `raftcheck check` with arguments that contain no space.
fn check(line: &str, folder: &Path) -> Output {
    raftcheck(&["check"].into_iter().chain(line.split_whitespace()).collect_vec(), folder)
}

/// Undoes the alignment of tables and the wrapping of lines.
fn words(text: &str) -> String {
    text.split_whitespace().filter(|word| *word != "|").join(" ")
}

#[test]
fn the_layered_search_holds_and_says_that_it_counts_cells() {
    let (folder, _) = folder_with("own.toml", TINY);
    let output = check("own.toml -v --strategy layered --json r.json", folder.path());
    assert_exit(&output, 0);
    let said = words(&stdout(&output));
    assert!(said.contains("own layered any HOLDS") && said.contains(" cells ("), "{said}");
    let merged = &json(&folder.path().join("r.json"))["merged"][0];
    assert_eq!((&merged["config"], &merged["counts_cells"]), (&"own".into(), &true.into()));
}

#[test]
fn a_small_search_stays_exact() {
    let (folder, _) = folder_with("own.toml", TINY);
    for line in ["own.toml --json a", "own.toml --strategy exact --json b"] {
        assert_exit(&check(line, folder.path()), 0);
    }
    assert_eq!(counts(&folder.path().join("a")), counts(&folder.path().join("b")));
    assert_eq!(json(&folder.path().join("a")).get("merged"), None);
}

#[test]
#[ignore = "merge: the exact search up to its limit, and then the layered search"]
fn a_large_search_switches_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let output = check("--servers 4 -v --json r.json", folder.path());
    assert_exit(&output, 0);
    assert!(
        words(&stdout(&output)).contains("the layered search took over"),
        "{}",
        stdout(&output)
    );
    assert!(json(&folder.path().join("r.json"))["merged"][0]["switched_after"].is_u64());
}

#[test]
fn a_violation_has_a_trace_that_violates_it_again() {
    let (folder, _) = folder_with(
        "own.toml",
        "invariants = ['never n1 leads and n2 leads']\nbounds.commands = 0",
    );
    assert_exit(&check("own.toml --strategy layered --json r.json", folder.path()), 1);
    let report = json(&folder.path().join("r.json"));
    let trace = report["queries"][0]["trace"].as_str().unwrap();
    assert_exit(&raftcheck(&["replay", trace], folder.path()), 1);
}

#[test]
fn the_verdict_names_the_properties_that_cells_cannot_check() {
    let (folder, _) = folder_with("own.toml", TINY);
    let output = check("own.toml --pre-vote --strategy layered --json r.json", folder.path());
    assert_exit(&output, 0);
    let said = words(&stdout(&output));
    assert!(
        said.contains("Not checked: can-recover (the built-in liveness property), undisturbed."),
        "{said}"
    );
    let report = json(&folder.path().join("r.json"));
    assert_eq!(report["merged"][0]["unchecked"], serde_json::json!(["undisturbed"]));
    assert!(!report["properties_tested"].as_array().unwrap().contains(&"undisturbed".into()));
}

#[test]
fn several_configurations_share_one_explanation() {
    let (folder, _) = folder_with("own.toml", TINY);
    let said = words(&stdout(&check("election-2 own.toml --strategy layered -v", folder.path())));
    assert_eq!(said.matches("The table counts the cells").count(), 1, "{said}");
    assert!(said.contains("election-2, own: The table counts the cells"), "{said}");
}

#[test]
fn a_strategy_that_cannot_be_obeyed_is_refused_with_the_reason() {
    let (folder, _) = folder_with("own.toml", TINY);
    std::fs::write(folder.path().join("live.toml"), "liveness = ['eventually anybody leads']")
        .unwrap();
    let steps = "disk = 'queued'\ninvariants = ['old n1 term <= n1 term']";
    std::fs::write(folder.path().join("steps.toml"), steps).unwrap();
    for (line, reason) in [
        ("figure-3 --strategy layered", "with a bounded network"),
        ("own.toml --network bounded --strategy exact", "with a bounded network"),
        ("--driver true --strategy layered", "with --driver"),
        ("own.toml --strategy layered --checkpoint saved", "needed for checkpoints"),
        ("own.toml --strategy layered --baseline b.toml", "needed for --baseline"),
        ("own.toml --strategy layered --transitions t.txt", "needed for --transitions"),
        ("own.toml --strategy layered --recovery all", "needed for can-recover"),
        ("own.toml --strategy layered --coverage", "needed for the counts of actions"),
        ("live.toml --strategy layered", "needed for a liveness query"),
        (
            "steps.toml --strategy layered",
            "exact search is needed for a query with `old` and a queued",
        ),
        ("steps.toml --servers 6", "and a queued disk, it must be between 1 and 5"),
        ("own.toml --pending-writes 2", "pending_writes needs disk = \"queued\""),
        ("own.toml --disk queued --pending-writes 0", "must be at least 1"),
        ("--servers 7 --checkpoint saved", "layered search"),
    ] {
        let output = check(line, folder.path());
        assert_exit(&output, 2);
        assert!(words(&stderr(&output)).contains(reason), "{line}: {}", stderr(&output));
        assert_eq!(stdout(&output), "", "{line}");
    }
}

#[test]
fn a_saved_check_keeps_its_strategy() {
    let folder = tempfile::tempdir().unwrap();
    assert_exit(&check("--servers 2 --strategy layered --save own.toml", folder.path()), 0);
    let said = words(&stdout(&check("own.toml -v", folder.path())));
    assert!(said.contains("own layered any HOLDS"), "{said}");
}

#[test]
fn the_strategy_of_a_file_does_not_change_its_baseline_or_its_transitions() {
    let written = ["exact", "layered"].map(|strategy| {
        let (folder, _) = folder_with("own.toml", &format!("strategy = '{strategy}'\n{TINY}"));
        assert_exit(&raftcheck(&["bless", "own.toml", "--baseline", "b.toml"], folder.path()), 0);
        assert_exit(&check("own.toml --transitions t.txt", folder.path()), 0);
        ["b.toml", "t.txt"].map(|it| std::fs::read_to_string(folder.path().join(it)).unwrap())
    });
    assert_eq!(written[0], written[1]);
}

#[test]
fn a_stopped_search_suggests_whole_bounds_and_warns_that_checkpoints_are_exact() {
    let folder = tempfile::tempdir().unwrap();
    let output = check("--terms 10 --strategy layered --time-limit 0.2", folder.path());
    assert_exit(&output, 6);
    let said = words(&stdout(&output));
    assert!(said.contains("--servers=3 --terms=") && !said.contains("--terms=9"), "{said}");
    assert!(said.contains("checkpoints use the slower exact search"), "{said}");
}

#[test]
fn seven_servers_hold_with_the_layered_search() {
    let folder = tempfile::tempdir().unwrap();
    let output = check("-v --servers 7 --terms 1 --commands 0 --json r.json", folder.path());
    assert_exit(&output, 0);
    assert!(words(&stdout(&output)).contains("custom layered any HOLDS"), "{}", stdout(&output));
    assert_eq!(json(&folder.path().join("r.json"))["merged"][0]["is_layered"], true);
}

#[test]
fn a_file_or_a_flag_that_names_the_merged_search_gets_the_layered_one() {
    let (folder, _) = folder_with("own.toml", &format!("strategy = 'merged'\n{TINY}"));
    for line in ["own.toml -v", "--servers 2 --strategy merged -v"] {
        let said = words(&stdout(&check(line, folder.path())));
        assert!(said.contains(" layered any HOLDS"), "{said}");
    }
}

#[test]
fn a_stopped_layered_search_is_incomplete_and_suggests_smaller_bounds() {
    let folder = tempfile::tempdir().unwrap();
    let output = check("--servers 7 --terms 9 --strategy layered --time-limit 0.5", folder.path());
    assert_exit(&output, 6);
    let said = words(&stdout(&output));
    assert!(said.contains("--servers=7 --terms=") && !said.contains("--terms=8"), "{said}");
}

#[test]
fn an_option_that_forces_the_exact_search_is_named() {
    let (folder, _) = folder_with("own.toml", TINY);
    let said = words(&stdout(&check("own.toml --checkpoint saved", folder.path())));
    assert!(said.contains("The exact search runs, because of checkpoints"), "{said}");
}
