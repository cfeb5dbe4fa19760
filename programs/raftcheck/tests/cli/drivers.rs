//! `check --driver` and `replay --driver`: verdicts, reports, bounds and traces.

use raft_testing::{assert_exit, json, parse_json, stderr, stdout};

use crate::python::{Python, assert_says};
use crate::support::{SMALL, raftcheck};

const TRACE: &str = "raftcheck-traces/driver-election-safety.jsonl";

/// Returns a Raft that votes for every candidate.
fn generous() -> Python {
    Python::with("self.voted_for in (None, candidate) and ", "")
}

/// Returns a Raft with the trace of a violation.
fn with_trace() -> Python {
    let python = generous();
    assert_says(&python.check("--crashes 0"), 1, &[TRACE]);
    python
}

#[test]
fn a_correct_raft_holds_within_its_bounds_and_the_limits_of_its_driver() {
    let python = Python::with("\"protocol\": 1,", "\"protocol\": 1, \"limits\": [\"no batches\"],");
    let claim = "HOLDS: 3 servers, any network, any number of crashes; up to 1 term; the driver's limits: no batches.";
    assert_says(&python.check(""), 0, &[claim, "other properties HOLDS"]);
}

#[test]
fn a_violation_has_a_table_with_marks_and_the_sentence_of_the_paper() {
    let output = generous().check("--crashes 0");
    let parts = [
        "step action n1 n2 n3",
        "vote? t1 log start",
        "X election-safety is violated",
        "one leader",
    ];
    assert_says(&output, 1, &parts);
    let text = stdout(&output);
    for mark in ["X  ", ">  "] {
        assert!(text.lines().any(|line| line.starts_with(mark) && line.contains("L1")), "{text}");
    }
    assert!(text.lines().all(|line| line.len() <= 100), "{text}");
}

#[test]
fn a_vote_that_was_not_stored_is_named() {
    let python = Python::with("self.store()  # before the vote leaves", "");
    assert_says(&python.check(""), 1, &["restarts without its vote for n"]);
}

#[test]
fn a_vote_that_leaves_before_it_is_stored_is_found() {
    let python = Python::with(
        "self.store()  # before the vote leaves",
        "self.tell(candidate, 'vote'); self.store()",
    );
    assert_says(&python.check(""), 1, &["election-safety", "CRASH and restart, keeps"]);
}

#[test]
#[ignore = "merge: a long search of a Raft in Python"]
fn state_machines_are_shown_when_one_applies_twice() {
    let python = Python::with("self.log[self.applied : self.commit]", "self.log[: self.commit]");
    assert_says(&python.run("check --terms 1"), 1, &["state-machine-safety", "has applied [a a]"]);
}

#[test]
fn a_panic_is_shown_with_its_text() {
    assert_says(&Python::at_heartbeat("1 / 0").check(""), 1, &["ZeroDivisionError", "raft.py"]);
}

#[test]
#[ignore = "merge: a long search of a Raft in Python"]
fn a_cluster_that_does_not_recover_is_shown_with_its_attempt() {
    let python = Python::with("self.commit_up_to(min(commit, index))", "");
    assert_says(&python.check(""), 1, &["X can-recover is violated", "The attempt", "At its end"]);
    assert_exit(&python.run("replay raftcheck-traces/driver-can-recover.jsonl --svg r.svg"), 1);
    assert!(python.read("r.svg").contains("violates can-recover"));
    assert_exit(&python.check("--except Can_Recover"), 0);
}

#[test]
fn a_raft_that_never_elects_is_vacuous() {
    let python = Python::with("self.tell(candidate, \"vote\")", "");
    assert_says(&python.check("--recovery none"), 5, &["VACUOUS"]);
}

#[test]
fn a_view_without_the_votes_is_refused_with_both_paths() {
    let python = Python::with("\"votes\": sorted(raft.votes)", "");
    assert_says(&python.check("--servers 4"), 6, &["omits state", "path A", "path B", "vote t1"]);
}

#[test]
fn a_counter_in_the_view_is_named() {
    let python = Python::at_heartbeat("self.beats = getattr(self, 'beats', 0) + 1")
        .and("\"more\": {", "\"more\": {\"beats\": getattr(raft, 'beats', 0), ");
    assert_says(&python.check(""), 6, &["grows without bound", "beats`"]);
}

#[test]
fn the_json_report_has_the_run() {
    let report = parse_json(&stdout(&generous().check("--crashes 0 --json -")));
    assert_eq!((&report["verdict"], &report["exit_code"]), (&"VIOLATED".into(), &1.into()));
    assert_eq!(report["configs"][0]["trace"], TRACE);
    let last = report["run"].as_array().and_then(|run| run.last()).expect("a run");
    assert_eq!(
        (&last["view"]["role"], &last["broken"][0]),
        (&"leader".into(), &"election-safety".into())
    );
}

#[test]
fn a_trace_replays_into_pictures_and_a_page_that_no_text_can_end() {
    let python = with_trace().and("return f\"vote? t", "return f\"</script> t");
    let output = python.run(&format!("replay {TRACE} --svg r.svg --mermaid r.mmd --html r.html"));
    assert_says(&output, 1, &["X election-safety is violated"]);
    for name in ["r.svg", "r.mmd", "r.html"] {
        assert!(python.read(name).contains("violates election-safety"), "{name}");
    }
    let arrows = python.read("r.svg").matches("class=\"message\"").count();
    assert_eq!(arrows, 1 + python.read("r.mmd").matches("->>").count(), "one is in the legend");
    assert_eq!(python.read("r.html").matches("</script>").count(), 2);
}

#[test]
fn a_trace_starts_no_driver_by_itself() {
    let python = with_trace();
    assert!(!python.read(TRACE).contains("driver.py"));
    assert_says(&raftcheck(&["replay", TRACE], python.path()), 2, &["add --driver"]);
}

#[test]
fn a_repaired_raft_does_not_make_the_recorded_run() {
    let repaired = Python::correct();
    repaired.write("old.jsonl", with_trace().read(TRACE));
    assert_says(&repaired.run("replay old.jsonl"), 2, &["is not possible", "check it again"]);
}

#[test]
fn a_damaged_trace_is_refused() {
    let python = with_trace();
    let text = python.read(TRACE);
    let of_core = include_str!("../../../../specs/corpus/vote-survives-a-crash.jsonl");
    for (damaged, message) in [
        (text.split_inclusive('\n').take(3).collect(), "but 2 follow"),
        (text.replace("\"version\":1", "\"version\":2"), "has version 2"),
        (text.replace("election_timeout", "nap"), "line 2: unknown variant `nap`"),
        (text.replace("\"server\":", "\"server\":9"), "step 1 is not possible"),
        (of_core.to_owned(), "--driver has no effect"),
    ] {
        python.write("damaged.jsonl", damaged);
        assert_says(&python.run("replay damaged.jsonl"), 2, &[message]);
    }
}

#[test]
fn options_go_before_a_file_of_bounds_however_it_was_saved() {
    let python = Python::correct();
    let toml = "\u{feff}servers = 2\r\nterms = 3\r\ncrashes = \"any\"\r\n";
    let wide: Vec<u8> = toml.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in [toml.as_bytes(), &wide, br#"{"servers": 2, "terms": 3, "crashes": "any"}"#] {
        python.write("bounds", content);
        let claim = "2 servers, any network, any number of crashes; up to 1 term.";
        assert_says(&python.check("--bounds bounds"), 0, &[claim]);
    }
}

#[test]
fn members_in_a_file_of_bounds_mean_one_change() {
    let python = Python::correct();
    for members in ["members = [{ voters = [1] }]", "[[members]]\nvoters = [1]"] {
        python.write("bounds", format!("servers = 2\n{members}\n"));
        // This Raft has no changes.
        let claim = "up to 1 term and 1 membership change; new members 1.";
        assert_says(&python.check("--bounds bounds"), 5, &[claim]);
    }
}

#[test]
fn a_file_is_drawn_again_only_with_force() {
    let python = with_trace();
    python.write("run.html", "old");
    assert_says(&python.run(&format!("replay {TRACE} --html run.html")), 2, &["use --force"]);
    assert_says(&python.run(&format!("replay {TRACE} --force")), 2, &["--force has no effect"]);
    assert_eq!(python.read("run.html"), "old");
    assert_exit(&python.run(&format!("replay {TRACE} --html run.html --force")), 1);
    assert!(python.read("run.html").contains("violates election-safety"));
}

#[test]
fn control_characters_of_a_driver_reach_no_terminal_and_no_picture() {
    const TEXT: &str = r"\x1b]0;title\x07\x9b<b>%%";
    let python = Python::at_heartbeat(&format!("raise ValueError('{TEXT}')"))
        .and("a small Raft in Python", TEXT)
        .and("return f\"vote? t", &format!("return f\"{TEXT} t"));
    let trace = "raftcheck-traces/driver-nobody-halts.jsonl";
    let outputs = [
        python.check("--servers 2"),
        python.run(&format!("replay {trace} --svg r.svg --mermaid r.mmd --html r.html")),
        raftcheck(&["check", "--driver", r"printf '\033]0;title\007' >&2"], python.path()),
    ];
    let texts = outputs.iter().map(|output| stdout(output) + &stderr(output));
    for text in texts.chain(["r.svg", "r.mmd", "r.html"].map(|name| python.read(name))) {
        assert!(text.contains("u{1b}]0"), "{text}");
        assert!(!text.contains(|letter: char| letter.is_control() && letter != '\n'), "{text:?}");
    }
    assert!(!python.read("r.mmd").contains(['<', '%']));
}

#[test]
fn wrong_bounds_and_options_without_effect_are_refused() {
    let python = Python::correct();
    python.write("typo.toml", "servers = 3\ncrashs = 1\n");
    python.write("small.toml", SMALL);
    python.write("many.toml", "[[members]]\nvoters = [1]\n".repeat(257));
    python.write("long.toml", "#".repeat(2 << 20));
    for (options, message) in [
        ("--bounds typo.toml", "typo.toml:2:1: unknown field `crashs`"),
        ("--bounds small.toml", "this is a bounded configuration"),
        ("--bounds long.toml", "longer than 1 MiB"),
        ("--bounds many.toml", "member sets is 257"),
        ("--servers 9", "servers is 9"),
        ("--crashes 255", "0 to 254, or any"),
        ("--members 1,x", "1,2+3"),
        ("--except safety", "election-safety"),
        ("--network any", "--network has no effect with --driver"),
        ("--disk-limit 1GB", "--disk-limit has no effect"),
        ("driver.py", "put the whole command in quotes"),
    ] {
        assert_says(&python.check(options), 2, &[message]);
    }
    for option in ["--no-failing-calls", "--compare-all", "--driver-timeout=1s"] {
        assert_says(&raftcheck(&["check", option], python.path()), 2, &["--driver <COMMAND>"]);
    }
}

#[test]
#[ignore = "nightly: a large search, several times"]
fn a_search_goes_on_from_its_checkpoint_to_the_same_result() {
    let python = Python::correct();
    assert_exit(&python.check("--json whole.json"), 0);
    // The limit is reached at once. On a busy machine, the search may end before the driver has started.
    raft_testing::wait_for("a stop after the driver's start", || {
        let _ = std::fs::remove_dir_all(python.path().join("saved"));
        let output = python.check("--checkpoint saved --memory-limit 1KB");
        assert_says(&output, 6, &["memory limit"]);
        (!stdout(&output).contains("was waiting for the driver")).then_some(())
    });
    assert_exit(&python.check("--resume saved --servers 2"), 2);
    assert_exit(&python.check("--resume saved --json resumed.json"), 0);
    let tested = |name| json(&python.path().join(name))["properties_tested"].clone();
    assert_eq!(tested("resumed.json"), tested("whole.json"));
}
