//! The verdicts of a check, and its exit codes.

use std::io::{BufRead as _, BufReader};

use raft_testing::{assert_exit, json, stdout};

use crate::support::{SMALL, complaints, folder_with, folder_with_endless, raftcheck, start};

#[test]
fn a_configuration_that_holds_exits_0_and_is_quiet_on_stderr() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let output = raftcheck(&["check", "small.toml"], folder.path());
    assert_exit(&output, 0);
    assert!(stdout(&output).contains("HOLDS"));
    assert_eq!(complaints(&output), "", "progress is for terminals");
}

#[test]
fn the_table_names_the_engine_that_has_explored() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let cases = [
        (&[][..], "small stateright bounded HOLDS"),
        (&["--strategy", "level"], "small ours bounded HOLDS"),
        (&["--network", "any"], "small ours any HOLDS"),
    ];
    for (options, row) in cases {
        let text =
            stdout(&raftcheck(&[&["check", "small.toml", "-v"], options].concat(), folder.path()));
        assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(row), "{text}");
    }
}

#[test]
fn a_time_limit_makes_it_incomplete() {
    let folder = folder_with_endless();
    let bounded =
        ["level", "bfs", "dfs"].map(|s| ["--network", "bounded", "--strategy", s].to_vec());
    for options in bounded.into_iter().chain([vec!["--network", "any"]]) {
        let limits = ["check", "endless.toml", "--time-limit", "60ms", "--threads", "1"];
        let output = raftcheck(&[&limits, options.as_slice()].concat(), folder.path());
        assert_exit(&output, 6);
        assert!(stdout(&output).contains("INCOMPLETE"), "{}", stdout(&output));
    }
}

#[test]
fn a_memory_limit_makes_it_incomplete() {
    let folder = folder_with_endless();
    for network in ["any", "bounded"] {
        let limit = ["check", "endless.toml", "--memory-limit", "20MB", "--network", network];
        let output = raftcheck(&limit, folder.path());
        assert_exit(&output, 6);
        assert!(stdout(&output).contains("memory limit"), "{}", stdout(&output));
    }
}

#[test]
fn any_network_holds_with_fewer_states_and_has_no_search_order() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let output = raftcheck(&["check", "small.toml", "--network", "any"], folder.path());
    assert_exit(&output, 0);
    assert!(
        stdout(&output).contains("any loss, duplication and reordering of"),
        "{}",
        stdout(&output)
    );
    let arguments = ["check", "small.toml", "--network", "any", "--strategy", "dfs"];
    assert_exit(&raftcheck(&arguments, folder.path()), 2);
}

#[test]
fn a_simulation_never_holds() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let arguments = ["check", "small.toml", "--strategy", "simulation", "--time-limit", "100ms"];
    assert_exit(&raftcheck(&arguments, folder.path()), 6);
}

#[test]
fn counts_do_not_depend_on_threads_strategy_or_symmetry() {
    let (folder, _) = folder_with("small.toml", SMALL);
    let counts = |arguments: &[&str], name: &str| {
        let json = format!("{name}.json");
        let all = [&["check", "small.toml", "--json", &json], arguments].concat();
        assert_exit(&raftcheck(&all, folder.path()), 0);
        let text = std::fs::read_to_string(folder.path().join(json)).expect("it was written");
        let report: serde_json::Value = serde_json::from_str(&text).expect("it is JSON");
        let config = &report["configs"][0];
        let field = |name: &str| config[name].as_u64().expect("a count");
        (field("distinct_states"), field("orbit_states"), field("transitions"))
    };
    let symmetric = counts(&["--threads", "1"], "one");
    assert_eq!(counts(&["--threads", "2"], "two"), symmetric);
    assert_eq!(counts(&["--strategy", "bfs"], "bfs"), symmetric);
    assert_eq!(counts(&["--strategy", "dfs", "--threads", "2"], "dfs"), symmetric);
    let unfolded = counts(&["--no-symmetry"], "unfolded");
    assert_eq!(counts(&["--no-symmetry", "--strategy", "dfs"], "unfolded-dfs"), unfolded);
    assert_eq!(symmetric.1, unfolded.0, "orbits add up");
    assert_eq!(unfolded.1, unfolded.0);
}

/// Returns the output as one line, so that line breaks and columns make no difference.
fn words(output: &std::process::Output) -> String {
    stdout(output).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_json_report_names_what_was_not_tested() {
    let (folder, _) = folder_with("small.toml", SMALL);
    assert_exit(&raftcheck(&["check", "small.toml", "--json", "r.json"], folder.path()), 0);
    let report = json(&folder.path().join("r.json"));
    let names = |of: &serde_json::Value, field: &str| -> Vec<String> {
        let names = of[field].as_array().unwrap_or_else(|| panic!("{field} is missing"));
        names.iter().map(|name| name.as_str().expect("a name").to_owned()).collect()
    };
    for of in [&report, &report["configs"][0]] {
        let (tested, not) = (names(of, "properties_tested"), names(of, "properties_not_tested"));
        assert_eq!((tested.len(), not.len()), (4, 23), "{of}");
        assert!(tested.contains(&"vote-once".to_owned()) && not.contains(&"reads".to_owned()));
        assert_eq!(of["properties_missed"], serde_json::json!([]));
    }
    assert_eq!(names(&report, "witnesses_missing").len(), 23);
    assert_eq!(report["configs"][0]["properties_required"], serde_json::Value::Null);
}

#[test]
fn a_configuration_that_misses_what_it_is_for_exits_5_alone_and_in_a_tier() {
    let with =
        |properties: &str| SMALL.replace("servers = 3", &format!("{properties}\nservers = 3"));
    let (folder, _) =
        folder_with("a-missing.toml", &with("properties = [\"vote-once\", \"reads\"]"));
    std::fs::write(folder.path().join("fine.toml"), with("properties = [\"vote-once\"]"))
        .expect("ours");
    assert_exit(&raftcheck(&["check", "fine.toml"], folder.path()), 0);
    for (name, arguments) in [
        ("alone", &["check", "a-missing.toml", "--json", "alone.json"][..]),
        ("tier", &["check", "--configs", ".", "--tier", "smoke", "--json", "tier.json"]),
    ] {
        let output = raftcheck(arguments, folder.path());
        assert_exit(&output, 5);
        let text = stdout(&output);
        assert!(text.contains("VACUOUS: a-missing must test reads"), "{text}");
        assert!(!text.contains("HOLDS:"), "{text}");
        let report = json(&folder.path().join(format!("{name}.json")));
        assert_eq!((&report["verdict"], &report["exit_code"]), (&"VACUOUS".into(), &5.into()));
        assert_eq!(report["properties_missed"], serde_json::json!(["reads"]));
        assert_eq!(report["configs"][0]["properties_missed"], serde_json::json!(["reads"]));
        assert_eq!(report["configs"][0]["verdict"], "VACUOUS");
    }
}

#[test]
fn each_property_is_at_risk_never_at_risk_not_checked_or_does_not_apply() {
    let line = "check --servers 2 --terms 1 --commands 0 --except log-matching";
    let said = words(&raftcheck(
        &line.split(' ').collect::<Vec<_>>(),
        tempfile::tempdir().unwrap().path(),
    ));
    for part in [
        "Election Safety HOLDS but never at risk: no two servers lead at once",
        "Log Matching unchecked",
        "State Machine Safety HOLDS even when every server applies an entry",
        "9 more do not apply",
        "Not checked: can-recover (the built-in liveness property), log-matching (in `except`).",
    ] {
        assert!(said.contains(part), "no {part:?} in {said}");
    }
}

#[test]
fn the_bounds_name_what_they_exclude_and_no_setting_at_its_default() {
    let line = "check --servers 2 --terms 1 --commands 0 --crashes 0 --reads 1 --pre-vote";
    let said = words(&raftcheck(
        &line.split(' ').collect::<Vec<_>>(),
        tempfile::tempdir().unwrap().path(),
    ));
    let scope = "Bounds: 2 servers, 1 term, 1 read; any loss, duplication and reordering of messages; with pre-vote. \
        Excluded: crashes, client commands, snapshots, leadership transfers, membership changes.";
    assert!(said.contains(scope), "{said}");
}

#[test]
fn one_configuration_that_holds_takes_at_most_15_lines_without_words_of_the_engines() {
    let folder = tempfile::tempdir().unwrap();
    for arguments in [
        &["election-2"][..],
        &["recover-2-snapshot"],
        &["production-demote-2"],
        &["--servers", "2", "--terms", "1", "--invariant", "n1 commit <= n1 last"],
        &[
            "--servers",
            "2",
            "--terms",
            "1",
            "--commands",
            "0",
            "--liveness",
            "eventually anybody leads",
        ],
    ] {
        let output = raftcheck(&[&["check"], arguments].concat(), folder.path());
        assert_exit(&output, 0);
        let text = stdout(&output);
        assert!(text.lines().count() <= 15 && text.lines().all(|it| it.len() <= 100), "{text}");
        assert!(
            ["cells", "engine", "layered", "--batch"].iter().all(|it| !text.contains(it)),
            "{text}"
        );
    }
}

#[test]
fn verbose_adds_the_searches_and_every_witness() {
    let long = stdout(&raftcheck(
        &["check", "election-2", "--verbose"],
        tempfile::tempdir().unwrap().path(),
    ));
    assert!(
        long.contains(" transitions ") && long.contains("NOWHERE") && long.contains("\nHOLDS: "),
        "{long}"
    );
}

#[test]
fn a_violation_is_printed_before_the_next_configuration_is_searched() {
    let (folder, _) = folder_with("false.toml", "servers = 2\ninvariants = ['n1 term = 0']");
    std::fs::write(folder.path().join("large.toml"), "servers = 5\nbounds.terms = 9").unwrap();
    let mut check = start(&["check", "false.toml", "large.toml"], folder.path());
    let is_printed = BufReader::new(check.stdout.take().unwrap())
        .lines()
        .any(|it| it.unwrap().starts_with("X "));
    let is_running = check.try_wait().unwrap().is_none();
    check.kill().and_then(|()| check.wait()).unwrap();
    assert!(is_printed && is_running);
}

#[test]
fn a_violation_ends_with_its_name_its_bounds_and_its_trace() {
    let (folder, _) = folder_with("false.toml", "servers = 2\ninvariants = ['n1 term = 0']");
    let said = words(&raftcheck(&["check", "false.toml"], folder.path()));
    let ending = &said[said.rfind("VIOLATED: ").expect(&said)..];
    for part in [
        "`n1 term = 0`",
        "Bounds: 2 servers",
        "raftcheck replay raftcheck-traces/false-invariant.jsonl",
    ] {
        assert!(ending.contains(part), "{ending}");
    }
}
