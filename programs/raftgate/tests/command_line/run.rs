//! `raftgate run` and `raftgate merge`, with plans whose checks are small scripts.

use std::fs;
use std::time::{Duration, SystemTime};

use boon::{Compiler, Schemas};
use itertools::Itertools as _;
use raft_testing::{assert_exit, json};

use super::command;
use super::repository::Repository;

const PLAN: &str = "specs/gate.toml";
const RAFTCHECK: &str = "programs/raftcheck";

/// A repository with one source, these checks, and a script that writes down that it ran.
fn repository(checks: &str) -> Repository {
    Repository::with(&[
        ("Cargo.toml", ""),
        ("Cargo.lock", ""),
        ("src/a.rs", "fn a() -> u8 { 1 }"),
        (PLAN, &format!("{HEAD}{checks}")),
        ("note.sh", "echo \"$*\" >> ran.txt"),
        ("ran.txt", ""),
    ])
}

const HEAD: &str = r#"
[budgets]
smoke = "5m"
quick = "1s"

[sources]
core = ["src"]
"#;

/// A check of the smoke tier that runs a command.
fn check(name: &str, command: &str) -> String {
    format!(
        r#"
[[check]]
name = "{name}"
about = "It is so."
tiers = ["smoke"]
budget = "90s"
command = "{command}"
reads = ["core"]
"#
    )
}

/// Runs the gate, and asserts its exit code and some words of its output. Returns all of the output.
#[track_caller]
fn gate(folder: &Repository, more: &str, code: i32, words: &str) -> String {
    folder.says(&format!("run --programs programs {more}"), code, words)
}

/// Returns what the checks have written down.
fn ran(folder: &Repository) -> Vec<String> {
    folder.read("ran.txt").lines().map(str::to_owned).sorted().collect()
}

fn results(folder: &Repository) -> serde_json::Value {
    json(&folder.path("target/raftgate/report/results.json"))
}

#[test]
fn results_have_the_published_form() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs/results.schema.json");
    let mut schemas = Schemas::new();
    let schema = Compiler::new().compile(path, &mut schemas).expect("it is a schema");
    let folder = repository(&(check("one", "sh note.sh one") + &check("two", "sh missing.sh")));
    for (more, code) in [("", 1), ("", 1), ("--shard 1/2", 0)] {
        gate(&folder, more, code, "");
        let results = results(&folder);
        let checked = schemas.validate(&results, schema);
        assert!(checked.is_ok(), "{}", checked.unwrap_err());
    }
}

#[test]
fn a_check_that_passed_runs_again_only_if_what_it_reads_has_changed() {
    let folder = repository(&check("one", "sh note.sh one"));
    let runs_after = |more: &str, words: &str| {
        gate(&folder, more, 0, words);
        ran(&folder).len()
    };
    assert_eq!(runs_after("", ""), 1);
    assert_eq!(runs_after("", "(1 cached)"), 1);
    assert_eq!(results(&folder)["checks"][0]["unchanged"], true);
    folder.write("src/a.rs", "/// A comment.\nfn a() -> u8 {\n    1 // one\n}\n");
    assert_eq!(runs_after("", ""), 1);
    folder.write("src/a.rs", "fn a() -> u8 { 2 }");
    assert_eq!(runs_after("", ""), 2);
    assert_eq!(runs_after("--no-cache", ""), 3);
    // Another command is another check.
    folder.write(PLAN, &format!("{HEAD}{}", check("one", "sh note.sh other")));
    assert_eq!(runs_after("", ""), 4);
}

#[test]
fn a_check_that_names_no_sources_is_never_skipped() {
    let folder = repository(&check("one", "sh note.sh one").replace("reads = [\"core\"]", ""));
    for runs in 1..3 {
        gate(&folder, "", 0, "");
        assert_eq!(ran(&folder).len(), runs);
    }
}

#[test]
fn without_a_graph_of_crates_any_change_repeats_their_checks() {
    let folder = repository(&check("one", "true").replace("reads = [\"core\"]", "tests = [\"a\"]"));
    gate(&folder, "", 0, "");
    gate(&folder, "", 0, "(1 cached)");
    folder.write("far/away.txt", "");
    gate(&folder, "", 0, "");
    assert_eq!(results(&folder)["checks"][0]["unchanged"], false);
}

/// Makes a program that stands for raftcheck and notes that it ran, built `hours` after now.
fn noting_program(folder: &Repository, hours: i64) {
    folder.write_program(RAFTCHECK, "sh note.sh one");
    let built = fs::File::open(folder.path(RAFTCHECK)).expect("it is there");
    let (now, difference) = (SystemTime::now(), Duration::from_hours(hours.unsigned_abs()));
    let time = if hours < 0 { now - difference } else { now + difference };
    built.set_modified(time).expect("it can be set");
}

#[test]
fn a_program_that_is_older_than_the_sources_is_never_a_success() {
    let folder = repository(&check("one", "raftcheck one"));
    noting_program(&folder, -1);
    gate(&folder, "", 2, "raftcheck is older than src");
    assert!(ran(&folder).is_empty());
    assert_eq!(results(&folder)["checks"][0]["status"], "UNUSABLE");
    noting_program(&folder, 1);
    gate(&folder, "", 0, "");
    assert_eq!(ran(&folder), ["one"]);
}

#[test]
fn a_program_may_be_older_than_a_file_that_it_reads_when_it_runs() {
    let folder = repository(&check("one", "raftcheck --baseline src/a.rs"));
    folder.write(PLAN, &folder.read(PLAN).replace("\"src\"", "\"src/a.rs\""));
    noting_program(&folder, -1);
    gate(&folder, "", 0, "");
    assert_eq!(ran(&folder), ["one"]);
}

#[test]
fn a_program_is_compared_with_the_files_from_which_cargo_has_built_it() {
    let folder = repository(&check("one", "raftcheck one"));
    noting_program(&folder, -1);
    folder.write("programs/raftcheck.d", "/target/debug/raftcheck: my\\ own.toml\n");
    // A file that is gone has changed.
    gate(&folder, "", 2, "");
    folder.write("my own.toml", "");
    gate(&folder, "", 2, "raftcheck is older than my own.toml");
    folder.write("programs/raftcheck.d", "/target/debug/raftcheck: \n");
    gate(&folder, "", 0, "");
    assert_eq!(ran(&folder), ["one"], "src is of other programs");
}

#[test]
fn a_check_that_failed_runs_again_and_shows_its_output() {
    let folder = repository(&check("one", "sh fails.sh"));
    folder.write("fails.sh", "sh note.sh x; echo the reason; exit 1");
    for runs in 1..3 {
        gate(&folder, "", 1, "| the reason\n    Rerun: sh fails.sh");
        assert_eq!(ran(&folder).len(), runs);
    }
    assert!(folder.read("target/raftgate/report/junit.xml").contains("failures=\"1\""));
    assert!(folder.read("target/raftgate/report/summary.md").contains("### FAILED: one"));
}

#[test]
fn the_worst_check_decides() {
    for code in [0, 4, 5, 6, 3, 1, 2, 70] {
        let folder = repository(&(check("one", "raftcheck one") + &check("two", "sh note.sh two")));
        folder.write_program(RAFTCHECK, &format!("exit {code}"));
        gate(&folder, "", code, "");
        assert_eq!(ran(&folder), ["two"], "the other check runs all the same");
    }
}

#[test]
fn a_budget_that_is_used_up_is_incomplete() {
    let folder = repository(&check("one", "sleep 100").replace("90s", "100ms"));
    gate(&folder, "", 6, "the check exceeded its time budget");
    assert_eq!(results(&folder)["checks"][0]["status"], "INCOMPLETE");
    // The check that is quicker by its budget comes first.
    let of_tier = check("a", "sleep 100").replace("90s", "89s") + &check("b", "sh note.sh b");
    let folder = repository(&of_tier.replace("\"smoke\"", "\"quick\""));
    gate(&folder, "--tier quick", 6, "not started: the tier exceeded its time budget");
    assert!(ran(&folder).is_empty());
}

#[test]
fn a_report_of_a_program_is_part_of_the_results() {
    let folder =
        repository(&check("one", "raftcheck {out}").replace("reads", "reports = true\nreads"));
    folder.write_program(RAFTCHECK, "echo '{\"states\": 7}' > \"$3\"; touch \"$1/file\"");
    gate(&folder, "", 0, "");
    assert_eq!(results(&folder)["checks"][0]["report"]["states"], 7);
    assert!(folder.path("target/raftgate/out/one/file").exists());
}

#[test]
fn shards_share_the_checks_and_are_merged() {
    let checks = (0..5).map(|n| check(&format!("c{n}"), &format!("sh note.sh c{n}"))).join("");
    let folder = repository(&checks);
    let run_shard = |n: u8| gate(&folder, &format!("--shard {n}/3 --report {n}"), 0, "");
    for shard in 1..=3 {
        run_shard(shard);
    }
    assert_eq!(ran(&folder), ["c0", "c1", "c2", "c3", "c4"], "each once");
    let merge_all = "merge 1/results.json 2/results.json 3/results.json";
    folder.says(merge_all, 0, "");
    assert_eq!(results(&folder)["checks"].as_array().expect("a list").len(), 5);
    for wrong in ["1/results.json 2/results.json", "1/results.json 1/results.json", "src/a.rs"] {
        let text = folder.says(&format!("merge {wrong}"), 2, "");
        assert_eq!(text.matches("nothing was written").count(), 1);
    }
    // Shards of other sources do not belong to the run.
    folder.write("src/a.rs", "fn b() {}");
    run_shard(3);
    folder.says(merge_all, 2, "different sources");
}

#[test]
fn a_check_that_waits_runs_beside_one_that_computes() {
    let folder = repository(
        &(check("a", "sh meet.sh a b") + "waits = true" + &check("b", "sh meet.sh b a")),
    );
    folder.write("meet.sh", "touch $1; until [ -e $2 ]; do sleep 0.01; done");
    gate(&folder, "", 0, "");
}

#[test]
fn checks_that_compute_run_one_by_one() {
    let folder = repository(&(check("a", "sh alone.sh") + &check("b", "sh alone.sh")));
    folder.write("alone.sh", "mkdir taken && sleep 0.2 && rmdir taken");
    gate(&folder, "", 0, "");
}

#[test]
fn the_nightly_tier_has_a_fixed_seed() {
    let folder = repository(&nightly("one", "sh note.sh {seed}"));
    gate(&folder, "--tier nightly", 0, "");
    assert_eq!(ran(&folder), ["0"]);
}

fn nightly(name: &str, command: &str) -> String {
    check(name, command).replace("smoke", "nightly")
}

#[test]
fn a_finding_of_the_exploration_fails_the_nightly_tier_until_it_is_fixed() {
    let folder = repository(&nightly("one", "sh fails.sh {seed}"));
    folder.write("fails.sh", "test $1 != 7");
    gate(&folder, "--tier nightly", 0, "");
    gate(&folder, "--tier explore --seed 7", 1, "Added to specs/gate.toml");
    gate(&folder, "--tier nightly", 1, "Rerun: sh fails.sh 7");
    folder.write("fails.sh", "true");
    gate(&folder, "--tier nightly", 0, "2 of 2");
}

#[test]
fn a_finding_is_stored_once_and_as_the_narrowest_command_that_its_check_names() {
    let folder = repository(&nightly("one", "sh fails.sh {seed}"));
    folder.write("fails.sh", "echo '  rerun:  sh note.sh 9'; false");
    for _ in 0..2 {
        gate(&folder, "--tier explore --seed 7", 1, "");
    }
    folder.write("fails.sh", "true");
    gate(&folder, "--tier nightly", 0, "");
    assert_eq!(ran(&folder), ["9"]);
}

#[test]
fn the_merge_tier_names_the_checks_that_it_leaves_to_the_night() {
    let merge = check("short", "true").replace("smoke", "merge");
    let folder = repository(&(merge + &nightly("long", "true")));
    gate(&folder, "--tier merge", 0, "Left to the night: long.");
}

#[test]
fn every_exploration_prints_a_new_seed_and_gives_it_to_the_checks_that_take_one() {
    let folder = repository(&(nightly("one", "sh note.sh {seed}") + &nightly("fixed", "false")));
    let explore = || gate(&folder, "--tier explore", 0, "");
    let said = explore() + &explore();
    let seeds = ran(&folder);
    assert_eq!(seeds.iter().dedup().count(), 2);
    assert!(seeds.iter().all(|seed| said.contains(&format!("`--seed {seed}`"))), "{said}");
}

#[test]
fn a_random_check_that_fails_names_its_command_with_the_seed() {
    let folder = repository(&check("one", "false {seed}..{seed+10} {seed+x}"));
    gate(&folder, "--seed 4294967295", 1, "Rerun: false 4294967295..4294967305 {seed+x}");
}

#[test]
fn shards_with_different_seeds_are_merged() {
    let folder = repository(&(check("a", "true {seed}") + &check("b", "true {seed}")));
    for shard in 1..=2 {
        gate(&folder, &format!("--shard {shard}/2 --seed {shard} --report {shard}"), 0, "");
    }
    folder.says("merge 1/results.json 2/results.json", 0, "");
}

fn commit(folder: &Repository) {
    folder.write(".gitignore", "target\nran.txt\n");
    folder.shell("git init -q; git add .");
    folder.shell("git -c user.name=a -c user.email=a@b commit -qm first --no-gpg-sign");
}

/// Returns the checks that run after a change: `a` reads `src`, and `b` reads `data`.
fn ran_after(change: &str, options: &str, words: &str) -> Vec<String> {
    let checks = check("a", "sh note.sh a") + &check("b", "sh note.sh b").replace("core", "data");
    let folder = repository(&format!("data = [\"data\"]{}", checks.replace("smoke", "merge")));
    folder.write("data/größe 1.bin", "\0");
    commit(&folder);
    folder.shell(change);
    gate(&folder, &format!("--tier merge --since HEAD {options}"), 0, words);
    ran(&folder)
}

#[test]
#[ignore = "merge: needs git"]
fn a_merge_runs_the_affected_checks_and_names_the_others() {
    assert_eq!(ran_after("echo >> src/a.rs", "", "cannot affect them: b."), ["a"]);
    assert_eq!(ran_after("echo >> 'data/größe 1.bin'", "", "cannot affect them: a."), ["b"]);
}

#[test]
#[ignore = "merge: needs git"]
fn a_moved_file_or_no_cache_runs_every_check_of_a_merge() {
    assert_eq!(ran_after("git mv src/a.rs data/a.rs; mkdir -p src", "", ""), ["a", "b"]);
    assert_eq!(ran_after("echo >> src/a.rs", "--no-cache", ""), ["a", "b"]);
}

#[test]
#[ignore = "merge: needs git"]
fn a_nightly_check_joins_a_merge_that_changes_its_folder() {
    let nightly =
        check("b", "sh note.sh b").replace("smoke", "nightly") + "merge-if-changed = [\"src\"]";
    let folder = repository(&(check("a", "true").replace("smoke", "merge") + &nightly));
    commit(&folder);
    folder.write("src.txt", "");
    gate(&folder, "--tier merge --since HEAD", 0, "a change in their directories: b.");
    assert!(ran(&folder).is_empty());
    folder.write("src/new.txt", "");
    gate(&folder, "--tier merge --since HEAD", 0, "");
    assert_eq!(ran(&folder), ["b"]);
}

#[test]
fn a_list_runs_nothing() {
    let folder = repository(&check("one", "sh note.sh one"));
    assert!(gate(&folder, "--list", 0, "budget 90 s").contains("one"));
    assert!(ran(&folder).is_empty());
}

#[test]
fn a_plan_that_cannot_be_used_is_refused() {
    let folder = repository(&check("one", "sh note.sh one").replace("[\"core\"]", "[\"cores\"]"));
    assert!(gate(&folder, "", 2, "unknown sources").contains("gate.toml"));
    fs::remove_file(folder.path(PLAN)).expect("it is there");
    gate(&folder, "", 2, "cannot find specs/gate.toml");
    let folder = repository(&check("one", "sh note.sh one"));
    fs::remove_dir_all(folder.path("src")).expect("it is there");
    gate(&folder, "", 2, "cannot read");
    assert!(ran(&folder).is_empty());
    gate(&folder, "--shard 4/3", 2, "");
}

#[test]
fn a_program_that_does_not_exist_is_named() {
    gate(&repository(&check("one", "no-such-program")), "", 2, "no-such-program: No such file");
}

#[test]
fn the_plan_of_the_repository_has_a_check_for_every_tier() {
    let tiers = ["quick", "smoke", "merge", "nightly", "deep", "explore"];
    for tier in tiers.into_iter().take(raft_testing::by_tier([1, 1, 6])) {
        let mut list = command(&["run", "--list", "--tier", tier]);
        let output = list.current_dir(raft_testing::repository("")).output().expect("it was built");
        assert_exit(&output, 0);
        assert!(!output.stdout.is_empty(), "{tier}");
    }
}

#[test]
fn the_exit_code_of_another_program_is_a_verdict_only_if_the_plan_says_so() {
    for (key, code, status) in [("", 1, "FAILED"), ("exit-codes = \"raftcheck\"\n", 4, "CHANGED")] {
        let folder = repository(&(check("api", "sh four.sh") + key));
        folder.write("four.sh", "exit 4");
        gate(&folder, "", code, status);
    }
}
