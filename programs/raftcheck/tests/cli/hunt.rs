//! `raftcheck hunt`, and the scripts that it stores.

use std::path::Path;
use std::process::{Command, Output};

use raft_testing::{assert_exit, end_with, stdout};
use tempfile::TempDir;

use crate::python::{DRIVER, LONG_TIMEOUT, Python, assert_says};
use crate::support::{raftcheck, start};

const STORED: &str = "raftcheck-traces/hunt-one-vote-per-term.txt";

fn hunt(python: &Python, options: &str) -> Output {
    hunt_in(python.path(), DRIVER, options)
}

fn hunt_in(folder: &Path, driver: &str, options: &str) -> Output {
    let words = ["hunt", driver, LONG_TIMEOUT, "--threads", "1", "--seed", "1"]
        .into_iter()
        .chain(options.split_whitespace());
    raftcheck(&words.collect::<Vec<_>>(), folder)
}

/// Returns the Raft of the guide, without the line that stores a vote.
fn forgetful() -> Python {
    let python = Python::correct();
    let lines = python
        .read("raft.py")
        .lines()
        .filter(|it| !it.contains("before the vote leaves"))
        .map(|it| format!("{it}\n"))
        .collect::<Vec<_>>();
    python.write("raft.py", lines.concat());
    python
}

/// Builds the starter in C, after an edit of its Raft. A hunt that passes needs many steps, and Python takes
/// several times as long for them.
fn starter_in_c(edit: impl FnOnce(String) -> String) -> TempDir {
    let folder = TempDir::new().unwrap();
    assert_exit(&raftcheck(&["init", "c", "."], folder.path()), 0);
    let raft = folder.path().join("raft.c");
    std::fs::write(&raft, edit(std::fs::read_to_string(&raft).unwrap())).unwrap();
    assert_exit(&Command::new("make").current_dir(&folder).output().unwrap(), 0);
    folder
}

/// Hunts in a Raft without a new bug, for as long as this machine needs to try enough.
fn hunt_enough(folder: &Path, driver: &str, options: &str) -> Output {
    let hunt = |seconds| hunt_in(folder, driver, &format!("--time {seconds} {options}"));
    let mut hunts = [20, 60, 270].into_iter().map(hunt);
    hunts.find(|output| output.status.code() != Some(6)).expect("the machine is fast enough")
}

#[test]
#[ignore = "merge: a whole hunt"]
fn a_right_raft_ends_with_0_and_is_not_said_to_hold() {
    let output = hunt_enough(starter_in_c(|raft| raft).path(), "./driver", "");
    assert_says(&output, 0, &["Long runs:", "NOTHING FOUND in", "(--seed 1 --threads 1)"]);
    assert!(!stdout(&output).contains("HOLDS"));
}

#[test]
#[ignore = "merge: whole hunts of a Raft in Python"]
fn a_finding_is_announced_stored_and_replayed() {
    let python = forgetful();
    let found = [
        "found after",
        "one-vote-per-term, which breaks election-safety",
        "> one-vote-per-term",
        STORED,
    ];
    assert_says(&hunt(&python, "--first --time 5m --json result.json"), 1, &found);
    let json: serde_json::Value = serde_json::from_str(&python.read("result.json")).unwrap();
    assert_eq!(
        (&json["findings"][0]["harm"], &json["findings"][0]["path"]),
        (&"damage".into(), &STORED.into())
    );
    assert_says(&python.run(&format!("replay {STORED} --html run.html")), 1, &found[1..3]);
    assert!(python.read("run.html").contains("one-vote-per-term"));
}

#[test]
#[ignore = "merge: a whole hunt"]
fn a_known_finding_does_not_fail_the_hunt() {
    let folder = starter_in_c(|raft| raft.replace("store(self); // before the vote leaves", ""));
    assert_says(&hunt_in(folder.path(), "./driver", "--first --time 5m"), 1, &[STORED]);
    std::fs::write(folder.path().join("known.txt"), "# Reported.\r\none-vote-per-term\r\n")
        .unwrap();
    let known =
        ["1 stored run, of which 1", "Known, and found again: one-vote-per-term", "NOTHING NEW"];
    assert_says(&hunt_enough(folder.path(), "./driver", "--known known.txt"), 0, &known);
}

#[test]
#[ignore = "merge: whole hunts of a Raft in Python"]
fn two_shards_give_one_finding_and_one_failed_test() {
    let python = forgetful();
    for part in 1..=2 {
        let options = format!("--first --time 5m --shard {part}/2 --json {part}.json");
        assert_says(&hunt(&python, &options), 1, &[&format!("--shard {part}/2")]);
    }
    let merged = raftcheck(&["merge", "1.json", "2.json", "--junit", "all.xml"], python.path());
    assert_says(&merged, 1, &["> one-vote-per-term", "requests", "VIOLATED"]);
    let xml: String = python.read("all.xml").lines().map(str::trim).collect();
    let failure = "name=\"one-vote-per-term\" classname=\"raftcheck.hunt\"><failure";
    assert_eq!(xml.matches(failure).count(), 1, "{xml}");
}

#[test]
fn shards_with_other_sizes_are_not_one_hunt() {
    let python = Python::correct();
    for part in 1..=2 {
        hunt(&python, &format!("--time 0.1s --servers {part} --shard {part}/2 --json {part}.json"));
    }
    assert_says(
        &raftcheck(&["merge", "1.json", "2.json"], python.path()),
        2,
        &["shards of different jobs"],
    );
}

#[test]
fn a_script_by_hand_runs_and_its_mistakes_are_named() {
    let python = Python::correct();
    python.write("run.txt", "n1 election timeout\nn2 <- n1 vote?\nn1 <- n2 vote\n");
    assert_says(
        &python.run("replay run.txt"),
        0,
        &["L1 [-1] c0", "3 steps, and nothing is violated"],
    );
    assert_says(&raftcheck(&["replay", "run.txt"], python.path()), 2, &["add --driver"]);
    python.write("run.txt", "n1 election timeout\nn2 <- n1 append\n");
    assert_says(
        &hunt(&python, "--from run.txt"),
        2,
        &["run.txt: step 2 is not possible", "can receive `vote?"],
    );
    python.write("run.txt", "n1 dances\n");
    assert_says(&python.run("replay run.txt"), 2, &["run.txt", "line 1"]);
}

#[test]
fn a_driver_names_a_check_of_its_own() {
    let broken = r#"return {"broken": {"check": "term-is-low", "text": "it is 3"} if self.raft.term == 3 else None, "view""#;
    let python = Python::with(r#"return {"view""#, broken);
    assert_says(&hunt(&python, "--first --time 5m"), 1, &["X term-is-low is violated", "it is 3"]);
}

#[test]
#[ignore = "nightly: whole hunts of a Raft in Python"]
fn a_driver_can_ask_for_order_and_name_the_voters_of_its_snapshot() {
    let python = Python::with(r#""protocol": 1"#, r#""protocol": 1, "ordered": True"#).and(
        r#""role": raft.role,"#,
        r#""role": raft.role, "snapshot": {"index": 0, "term": 0, "voters": self.servers},"#,
    );
    let output = hunt_enough(python.path(), DRIVER, "");
    assert_says(&output, 0, &["Long runs deliver messages in order"]);
}

#[test]
fn a_driver_that_does_not_start_ends_the_hunt_with_2() {
    let output = raftcheck(&["hunt", "exit 3"], Python::correct().path());
    assert_says(&output, 2, &["the driver exited before its handshake"]);
}

#[test]
fn a_hunt_that_is_too_short_ends_with_6() {
    let output = hunt(&forgetful(), "--time 1ms");
    assert_says(&output, 6, &["INCOMPLETE: too little was tested"]);
}

#[test]
fn a_signal_ends_the_wait_for_a_driver() {
    let (output, _) = end_with("INT", start(&["hunt", "sleep 300"], Python::correct().path()));
    assert_says(&output, 6, &["INCOMPLETE: the hunt was stopped early"]);
}

#[test]
fn a_command_needs_quotes_and_may_be_named_as_for_a_check() {
    let python = Python::correct();
    let unquoted = raftcheck(&["hunt", "python3", "driver.py", "--bug", "x"], python.path());
    assert_says(&unquoted, 2, &["python3 driver.py --bug x", "put the whole command in quotes"]);
    assert_says(&python.run("hunt --time 1ms"), 6, &["too little was tested"]);
}

#[test]
fn junit_on_standard_output_is_alone_there() {
    let python = Python::correct();
    let xml = stdout(&hunt(&python, "--time 1ms --junit -"));
    assert!(xml.starts_with("<?xml") && xml.ends_with("</testsuite>\n"), "{xml}");
    assert_exit(&hunt(&python, "--time 1ms --junit - --json -"), 2);
}

#[test]
fn the_page_of_a_replay_says_what_was_not_judged() {
    let offer = r#""protocol": 1, "host": {"clock": {"election_timeout": 300}}"#;
    let python = Python::with(r#""protocol": 1"#, offer);
    python.write("run.txt", "n1 election timeout\n");
    assert_says(&python.run("replay run.txt --html run.html"), 0, &["not checked"]);
    let page = python.read("run.html");
    assert!(page.contains("not checked") && !page.contains("nothing is violated"));
}

#[test]
fn a_long_panic_is_cut_short_and_its_picture_is_well_formed() {
    let python = Python::at_heartbeat(r#"raise Exception("\uffff" + "x " * 500_000)"#);
    python.write("run.txt", "n1 election timeout\nn2 <- n1 vote?\nn1 <- n2 vote\n");
    let output = python.run("replay run.txt --svg run.svg");
    assert_says(&output, 1, &["bytes omitted"]);
    assert!(output.stdout.len() < 10_000);
    let svg = python.read("run.svg");
    assert!(svg.contains('\u{fffd}') && !svg.contains('\u{ffff}'));
}

#[test]
fn another_message_to_a_candidate_is_not_taken_for_a_vote() {
    let early = "if message[\"term\"] > self.term:\n            self.tell(sender, \"stale\")";
    let python = Python::with("if message[\"term\"] > self.term:", early);
    python.write("run.txt", "n1 election timeout\nn2 <- n1 vote?\nn2 CRASH and restart, keeps 0\n");
    assert_says(&python.run("replay run.txt"), 0, &["nothing is violated"]);
    let python = python.and("self.tell(sender, \"stale\")\n            self.term,", "self.term,").and(
        "self.term, self.voted_for = message[\"term\"], None",
        "self.term, self.voted_for = message[\"term\"], None\n            if message[\"kind\"] == \"vote?\":\n                self.voted_for = sender\n                self.tell(sender, \"vote\")\n                return self.store()",
    );
    assert_says(&python.run("replay run.txt"), 1, &["promise-waits-for-disk: vote"]);
}

#[test]
fn damage_after_two_mistakes_is_blamed_on_neither_and_both_are_marked() {
    let python = Python::with(" and last >= self.last()", "")
        .and("self.term = disk.get(\"term\", 0)", "self.term = 0");
    let script = "n1 election timeout\nn3 <- n1 vote?\nn3 CRASH and restart\nn1 <- n3 vote\nn2 <- n1 append\n\
        n1 <- n2 ack\nn3 election timeout\nn3 election timeout\nn2 <- n3 vote? t2\nn3 <- n2 vote\n";
    python.write("run.txt", script);
    let output = python.run("replay run.txt --mermaid run.mmd");
    let headline =
        "promise-waits-for-disk: vote, then vote-needs-up-to-date-log, then leader-completeness";
    assert_says(
        &output,
        1,
        &[headline, "> 3 n3 CRASH", "> 9 n2 <- n3 vote?", "X 10 n3 <- n2 vote"],
    );
    assert!(!stdout(&output).contains("which breaks"));
    assert!(python.read("run.mmd").contains("n2: > violates another obligation"));
}
