//! Baselines: what is accepted stays as it is, and what changes is shown.

use std::path::Path;
use std::process::Command;

use raft_testing::{assert_exit, copy_directory, json, repository, stderr, stdout};

use crate::support::{SMALL, folder_with, folder_with_endless, raftcheck};

fn with_terms(terms: usize) -> String {
    SMALL.replace("max_term = 1", &format!("max_term = {terms}"))
}

fn bless(folder: &Path) {
    let output = raftcheck(&["bless", "small.toml", "--baseline", "baseline.toml"], folder);
    assert_exit(&output, 0);
}

#[test]
fn what_was_accepted_is_found_again() {
    let (folder, _) = folder_with("small.toml", SMALL);
    bless(folder.path());
    let output = raftcheck(&["check", "small.toml", "--baseline", "baseline.toml"], folder.path());
    assert_exit(&output, 0);
    assert!(stdout(&output).contains("unchanged  since baseline.toml"), "{}", stdout(&output));
}

#[test]
fn every_number_of_threads_gives_the_same_baseline() {
    let (folder, _) = folder_with("small.toml", &with_terms(2));
    let with = |threads: &str| {
        let name = format!("{threads}.toml");
        let arguments = ["bless", "small.toml", "--threads", threads, "--baseline", &name];
        assert_exit(&raftcheck(&arguments, folder.path()), 0);
        std::fs::read_to_string(folder.path().join(name)).expect("it was written")
    };
    assert_eq!(with("1"), with("2"));
}

#[test]
fn a_change_of_behaviour_ends_with_4_and_shows_a_step() {
    let (folder, path) = folder_with("small.toml", &with_terms(1));
    bless(folder.path());
    std::fs::write(path, with_terms(2)).expect("it can be written");
    let arguments = ["check", "small.toml", "--baseline", "baseline.toml", "--json", "report.json"];
    let output = raftcheck(&arguments, folder.path());
    assert_exit(&output, 4);
    let text = stdout(&output);
    for part in ["\nCHANGED: ", "A transition is new", "input", "raftcheck bless"] {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
    let report = json(&folder.path().join("report.json"));
    assert_eq!(report["exit_code"], 4);
    let changes = &report["baseline_changes"][0];
    assert_eq!(changes["counts"][1]["name"], "local-transitions");
    assert!(changes["example"]["now"]["input"].is_string(), "{changes}");
    bless(folder.path());
    let again = raftcheck(&arguments[..4], folder.path());
    assert_exit(&again, 0);
}

#[test]
fn bless_covers_the_whole_baseline_or_names_what_it_leaves_out() {
    let (folder, _) = folder_with("baseline.txt", "schema = 2");
    let write = |name: &str, text: String| std::fs::write(folder.path().join(name), text).unwrap();
    let bless = |names: &[&str]| {
        let arguments =
            [&["bless", "--configs", ".", "--baseline", "baseline.txt"], names].concat();
        let output = raftcheck(&arguments, folder.path());
        assert_exit(&output, 0);
        stdout(&output)
    };
    write("small.toml", with_terms(1));
    write("larger.toml", with_terms(1).replace("smoke", "nightly"));
    bless(&["small", "larger"]);
    write("larger.toml", with_terms(2).replace("smoke", "nightly"));
    assert!(bless(&["small"]).contains("possibly stale: larger."));
    let all = bless(&[]);
    assert!(all.contains("1 changed, 1 unchanged") && !all.contains("possibly stale"), "{all}");
}

#[test]
#[ignore = "merge: compiles an earlier raft-core"]
fn a_change_that_misses_the_examples_is_shown_with_the_raft_core_of_the_baselines_commit() {
    let (folder, _) = folder_with("small.toml", &with_terms(2));
    let root = folder.path();
    let edit = |path: &str, old: &str, new: &str| {
        let text = std::fs::read_to_string(root.join(path)).unwrap();
        assert!(text.contains(old), "{path} has no {old}");
        std::fs::write(root.join(path), text.replace(old, new)).unwrap();
    };
    bless(root);
    // All classes differ in their hashes, and none in its example.
    edit("baseline.toml", "{ count = ", "{ count = 1");
    let check = || {
        let output = raftcheck(&["check", "small.toml", "--baseline", "baseline.toml"], root);
        assert_exit(&output, 4);
        stdout(&output)
    };
    assert!(check().contains("Only the baseline's examples"));

    copy_directory(&repository("model/core/src"), &root.join("model/core/src"));
    std::fs::copy(repository("Cargo.lock"), root.join("Cargo.lock")).unwrap();
    edit("model/core/src/election.rs", "self.holds(Rule::OneVotePerTerm, free)", "(free || true)");
    for words in
        ["init", "add .", "-c user.name=a -c user.email=a@b -c commit.gpgsign=false commit -m a"]
    {
        assert_exit(
            &Command::new("git").args(words.split(' ')).current_dir(root).output().unwrap(),
            0,
        );
    }
    let text = check();
    let line = |title: &str| text.lines().find(|it| it.starts_with(title)).expect(&text);
    assert!(
        line("    before ").contains(" vote t") && line("    now ").contains(" no vote t"),
        "{text}"
    );
    assert!(
        text.matches("A reachable transition differs (").count() > 1 && text.lines().count() <= 40,
        "{text}"
    );
}

#[test]
fn a_change_that_only_evaluates_rules_less_often_says_that_no_transition_differs() {
    let (folder, _) = folder_with("small.toml", SMALL);
    bless(folder.path());
    let path = folder.path().join("baseline.toml");
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace("{ yes = ", "{ yes = 1"))
        .unwrap();
    let output = raftcheck(&["check", "small.toml", "--baseline", "baseline.toml"], folder.path());
    assert_exit(&output, 4);
    assert!(stdout(&output).starts_with("No reachable transition differs."), "{}", stdout(&output));
}

#[test]
fn a_configuration_that_is_not_in_the_baseline_ends_with_4() {
    let (folder, path) = folder_with("small.toml", SMALL);
    bless(folder.path());
    std::fs::rename(path, folder.path().join("other.toml")).expect("it can be renamed");
    let output = raftcheck(&["check", "other.toml", "--baseline", "baseline.toml"], folder.path());
    assert_exit(&output, 4);
    assert!(stdout(&output).contains("is not in the baseline"), "{}", stdout(&output));
}

#[test]
fn an_incomplete_exploration_is_not_accepted() {
    let folder = folder_with_endless();
    let arguments = ["bless", "endless.toml", "--time-limit", "60ms", "--baseline", "new.toml"];
    assert_exit(&raftcheck(&arguments, folder.path()), 6);
    assert!(!folder.path().join("new.toml").exists(), "nothing was accepted");
}

#[test]
fn a_file_that_is_no_baseline_is_refused() {
    let (folder, _) = folder_with("small.toml", SMALL);
    bless(folder.path());
    let path = folder.path().join("baseline.toml");
    let good = std::fs::read_to_string(&path).expect("it was written");
    let other_schema = good.replace("schema = 2", "schema = 3");
    let unknown_key = good.replace("states-hash = ", "state-hash = ");
    let no_hash = good.replace("hash = \"", "hash = \"x");
    for (bad, message) in [
        (other_schema.as_str(), "schema version 3"),
        (&unknown_key, "state-hash"),
        (&no_hash, "hexadecimal"),
        ("", "this file is empty"),
    ] {
        std::fs::write(&path, bad).expect("it can be written");
        for command in ["check", "bless"] {
            let arguments = [command, "small.toml", "--baseline", "baseline.toml"];
            let output = raftcheck(&arguments, folder.path());
            assert_exit(&output, 2);
            assert!(stderr(&output).contains(message), "{}", stderr(&output));
            assert_eq!(std::fs::read_to_string(&path).expect("it stays"), bad);
        }
    }
    for arguments in [&["check", "small.toml", "--baseline", "none.toml"][..], &["coverage"]] {
        let output = raftcheck(arguments, folder.path());
        assert_exit(&output, 2);
        assert!(stderr(&output).contains("raftcheck bless"), "{}", stderr(&output));
    }
}

#[test]
fn every_local_transition_is_listed() {
    let (folder, _) = folder_with("small.toml", &with_terms(1));
    let arguments = ["check", "small.toml", "--transitions", "steps.txt", "--json", "report.json"];
    assert_exit(&raftcheck(&arguments, folder.path()), 0);
    let listed = std::fs::read_to_string(folder.path().join("steps.txt")).expect("it is there");
    let report = json(&folder.path().join("report.json"));
    // The list also has the requests and late messages that the search leaves out, if they cause a reply or reset a timer.
    assert!(listed.contains("<- client: x | no change; refuses a command"), "{listed}");
    let steps = listed
        .lines()
        .filter(|it| !it.contains("; refuses ") && !it.contains("; accepts "))
        .count() as u64;
    // Servers that differ only in what the notation leaves out have the same line.
    let all = report["configs"][0]["local_transitions"].as_u64().expect("a number");
    assert!(steps > all / 2 && steps <= all, "{steps} of {all}");
    assert!(listed.contains("election timeout | C1 [] c0 votes n1"), "{listed}");
}

#[test]
fn a_part_of_an_exploration_is_not_compared() {
    let (folder, _) = folder_with("small.toml", SMALL);
    bless(folder.path());
    for option in [&["--no-symmetry"][..], &["--network", "any", "--checkpoint", "checkpoints"]] {
        let arguments = [&["check", "small.toml", "--baseline", "baseline.toml"], option].concat();
        assert_exit(&raftcheck(&arguments, folder.path()), 2);
    }
}

#[test]
fn rules_that_no_configuration_exercises_are_listed() {
    let (folder, _) = folder_with("small.toml", SMALL);
    bless(folder.path());
    let coverage = |option: &str| {
        let arguments = ["coverage", "--baseline", "baseline.toml", option, "rules.md"];
        let output = raftcheck(&arguments, folder.path());
        assert_exit(&output, 5);
        stdout(&output)
    };
    let text = coverage("--write");
    for gap in
        ["read-needs-quorum was never evaluated", "no transition covers read in the role leader"]
    {
        assert!(text.contains(&format!("NOT EXERCISED: {gap}\n")), "{text}");
    }
    for exercised in
        ["one-vote-per-term was never evaluated", "covers election timeout in the role follower"]
    {
        assert!(!text.contains(exercised), "{text}");
    }
    assert!(coverage("--check").contains("rules.md is up to date."));
    std::fs::write(folder.path().join("rules.md"), "").expect("it can be written");
    assert!(coverage("--check").contains("STALE: "));
}
