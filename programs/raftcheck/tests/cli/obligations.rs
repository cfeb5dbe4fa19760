//! `raftcheck steps` and `raftcheck prove`.

use raft_testing::{assert_exit, parse_json, repository, stderr, stdout};
use tempfile::TempDir;

use crate::python::assert_says;
use crate::support::raftcheck;

fn run(line: &str) -> std::process::Output {
    raftcheck(&line.split(' ').collect::<Vec<_>>(), TempDir::new().unwrap().path())
}

#[test]
fn a_slice_holds_and_its_size_is_named() {
    let output = run("steps votes --entries 2 --terms 3");
    assert_exit(&output, 0);
    let text = stdout(&output).replace('\n', " ");
    assert!(text.contains("HOLDS:") && text.contains("3 servers, 2 entries and 3 terms"), "{text}");
}

#[test]
fn the_moved_steps_are_counted_in_the_verdict_and_in_the_json_report() {
    let line = "steps votes --entries 2 --terms 2";
    let report = parse_json(&stdout(&run(&format!("{line} --json -"))));
    let [moved, steps] = ["moved", "steps"].map(|key| report["slices"][0][key].as_u64().unwrap());
    assert!((steps / 20..steps / 12).contains(&moved), "{report}");
    let text = stdout(&run(line)).replace('\n', " ").replace(',', "");
    assert!(text.contains(&format!("A sample of {moved} of them behaves identically")), "{text}");
}

#[test]
fn random_steps_alone_are_never_a_pass() {
    assert_exit(&run("steps random --random 100"), 6);
}

#[test]
fn an_enumeration_that_is_cut_short_is_incomplete() {
    let output = run("steps follower --entries 9 --terms 9 --time-limit 0.1");
    assert_exit(&output, 6);
    assert!(!stdout(&output).contains("HOLDS"));
}

#[test]
fn a_broken_obligation_is_shown_with_its_step_its_rules_and_its_harm() {
    let output = run("steps votes --mutant EL-02");
    assert_exit(&output, 1);
    let text = stdout(&output);
    let parts = [
        "obligation one-vote-per-term",
        "A server votes for at most one candidate",
        "before  n1 ",
        "input   n1 <- n2 vote?",
        "one-vote-per-term no",
        "A run with the harm",
        "X election-safety is violated",
        "> The cause is step",
        "VIOLATED: ",
    ];
    assert!(parts.map(|part| text.rfind(part).expect(part)).is_sorted(), "{text}");
    assert!(text.lines().all(|line| line.len() <= 100), "{text}");
}

#[test]
fn a_wrong_step_without_a_run_is_unproven_and_no_pass() {
    assert_says(&run("steps votes --mutant EL-04 --no-damage"), 7, &["UNPROVEN"]);
}

#[test]
fn the_json_report_has_the_wrong_step() {
    let report = parse_json(&stdout(&run("steps votes --mutant EL-04 --no-damage --json -")));
    assert_eq!(report["verdict"], "UNPROVEN");
    assert_eq!(report["failure"]["broken"], "vote-needs-up-to-date-log");
    assert!(report["failure"]["input"]["receive"].is_object());
}

#[test]
fn an_unknown_slice_is_refused_with_a_similar_name() {
    let output = run("steps folower");
    assert_exit(&output, 2);
    assert!(stderr(&output).contains("follower"));
}

#[test]
fn a_missing_prover_is_no_pass_and_says_how_to_install_it() {
    let output = raftcheck(&["prove", "--lake", "no-such-lake"], &repository(""));
    assert_exit(&output, 2);
    assert!(stderr(&output).contains("conda-forge lean4="), "{output:?}");
}

#[test]
#[cfg(unix)]
fn a_build_that_passes_is_a_proof_only_if_the_kernel_accepts_it_again() {
    // With `sh` as the build tool, its subcommands `build` and `env` are scripts in the proof.
    let build = r#"mkdir -p .lake/build/lib/lean/Cluster
        sed -n "s/^#print axioms \(.*\)/'\1' depends on axioms: [propext]/p" Check.lean"#;
    let proof = TempDir::new().unwrap();
    let mut copy = std::process::Command::new("sh");
    copy.args(["-c", r#"cp -R * "$0""#]).arg(proof.path()).current_dir(repository("specs/proof"));
    assert_exit(&copy.output().unwrap(), 0);
    std::fs::write(proof.path().join("build"), build).unwrap();
    for (recheck, exit) in [(r#"test "$*" = "leanchecker Cluster""#, 0), ("false", 1)] {
        std::fs::write(proof.path().join("env"), recheck).unwrap();
        assert_exit(&raftcheck(&["prove", "--proof", ".", "--lake", "sh"], proof.path()), exit);
    }
}

#[test]
#[cfg(unix)]
fn a_prover_that_says_nothing_is_no_pass() {
    let output = raftcheck(&["prove", "--lake", "true"], &repository(""));
    assert_exit(&output, 1);
    assert!(stdout(&output).contains("NOT PROVED"));
}

#[test]
fn outside_a_clone_there_is_no_proof() {
    let output = run("prove");
    assert_exit(&output, 2);
    assert!(stderr(&output).contains("--proof"));
}

#[test]
#[cfg(unix)]
fn a_folder_with_another_statement_is_not_proved_and_one_with_other_comments_gets_to_lean() {
    let says = |old: &str, new: &str| {
        let folder = TempDir::new().unwrap();
        let copy = std::process::Command::new("cp")
            .arg("-R")
            .args(
                ["Cluster", "Raft", "lean-toolchain"].map(|it| repository("specs/proof").join(it)),
            )
            .arg(folder.path())
            .status();
        assert!(copy.unwrap().success());
        let path = folder.path().join("Cluster/Safety.lean");
        std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace(old, new)).unwrap();
        raftcheck(&["prove", "--proof", ".", "--lake", "no-such-lake"], folder.path())
    };
    let weaker = says("def LogMatching := ", "def LogMatching := r = r ∨ ");
    assert_says(&weaker, 1, &["NOT PROVED", "built with", "differ: Cluster/Safety.lean."]);
    assert_says(&says("-- The five", "-- All five"), 2, &["no-such-lake cannot be started"]);
}

#[test]
#[ignore = "merge: a search for harm that needs five terms"]
fn the_commit_of_an_older_entry_leads_to_figure_8() {
    let folder = tempfile::tempdir().unwrap();
    let output = raftcheck(&["steps", "commits", "--mutant", "CO-01"], folder.path());
    assert_says(&output, 1, &["VIOLATED: Leader Completeness, after a step that violates"]);
}

const LIVENESS_SLICES: [&str; 5] =
    ["roles", "stability", "stable-probes", "elections", "read-majorities"];

#[test]
#[ignore = "merge: the steps of each liveness mutant"]
fn every_liveness_mutant_violates_an_obligation() {
    for number in 1..=14 {
        let is_caught = |slice: &&str| {
            let line = format!("steps --mutant LV-{number:02} --no-damage {slice}");
            stdout(&run(&line)).contains("\nX A step")
        };
        assert!(LIVENESS_SLICES.iter().any(is_caught), "LV-{number:02}");
    }
}

#[test]
#[ignore = "merge: a search for the harm of a liveness mutant"]
fn every_liveness_mutant_gets_a_run_with_its_harm_in_a_short_report() {
    let folder = tempfile::tempdir().unwrap();
    for number in 1..=raft_testing::by_tier([1, 2, 14]) {
        let id = format!("LV-{number:02}");
        let arguments = [&["steps", "--mutant", &id][..], &LIVENESS_SLICES].concat();
        let text = stdout(&raftcheck(&arguments, folder.path()));
        let report = &text[text.find("\nX A step").expect(&text)..];
        assert!(
            report.contains("> The cause is step") && report.lines().count() <= 60,
            "{id}: {report}"
        );
    }
}
