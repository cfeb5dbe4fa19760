//! The answers for liveness properties, the fairness that they assume, and their lassos.

use std::process::Output;

use itertools::Itertools as _;
use raft_checker::runs::corpus;
use raft_testing::{assert_exit, json, parse_json, stderr, stdout};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::raftcheck;

const TWO: &str = "--servers 2 --terms 1 --commands 0";
/// A cluster in which a fair run can go on without a leader, although random timers elect one.
const WITH_LEARNER: &str = "--spares 1 --terms 1 --commands 0 --crashes 1 --members 1,2+3";

const SOME_LEADER: &str = "eventually anybody leads";
const N1_LEADS: &str = "eventually n1 leads";

const TRACE: &str = "raftcheck-traces/custom-liveness.jsonl";

/// A folder in which commands run.
struct Folder(TempDir);

impl Folder {
    fn new() -> Folder {
        Folder(TempDir::new().unwrap())
    }

    /// Runs a command line whose arguments contain no blanks.
    fn run(&self, line: &str) -> Output {
        raftcheck(&line.split(' ').collect_vec(), self.0.path())
    }

    /// Checks a liveness query, and writes `report.json`.
    fn check(&self, flags: &str, query: &str) -> Output {
        let start = ["check", "--json", "report.json", "--liveness", query];
        raftcheck(&start.into_iter().chain(flags.split(' ')).collect_vec(), self.0.path())
    }

    fn report(&self) -> Value {
        json(&self.0.path().join("report.json"))
    }

    fn answer(&self) -> Value {
        self.report()["queries"][0]["liveness"].clone()
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    fn marks(&self) -> Value {
        parse_json(self.read(TRACE).lines().next().unwrap())["subject"]["lasso"].clone()
    }

    /// Writes the saved trace with other marks to `edited.jsonl`, and replays that file.
    fn replay_with(&self, marks: Value) -> Output {
        let text = self.read(TRACE);
        let (header, steps) = text.split_once('\n').unwrap();
        let mut header = parse_json(header);
        header["subject"]["lasso"] = marks;
        self.write("edited.jsonl", &format!("{header}\n{steps}"));
        self.run("replay edited.jsonl")
    }
}

/// Returns the output as one line, so that line breaks make no difference.
fn words(output: &Output) -> String {
    stdout(output).split_whitespace().join(" ")
}

#[track_caller]
fn assert_says(output: &Output, code: i32, parts: &[&str]) {
    assert_exit(output, code);
    for part in parts {
        assert!(words(output).contains(part), "no {part:?} in {}", stdout(output));
    }
}

/// Asserts that the output has exactly one table of steps, and that it marks a loop.
#[track_caller]
fn assert_one_lasso(output: &Output) {
    let text = stdout(output);
    assert_eq!(text.matches("  step  action").count(), 1, "{text}");
    assert!(text.contains("\n| "), "{text}");
}

#[test]
fn a_property_of_every_fair_run_holds_without_a_lasso() {
    let folder = Folder::new();
    let output = folder.check(TWO, SOME_LEADER);
    assert_says(&output, 0, &["leads` HOLDS in every fair run.", "Fairness: "]);
    let answer = folder.answer();
    assert_eq!((&answer["answer"], &answer["trace"]), (&json!("every-fair-run"), &Value::Null));
    assert!(!words(&output).contains("only with probability 1"), "{}", stdout(&output));
}

#[test]
fn a_loop_that_random_timers_leave_is_shown_and_is_no_violation_on_request() {
    let folder = Folder::new();
    let output =
        folder.check(&format!("{WITH_LEARNER} --probability-1 --junit report.xml -v"), SOME_LEADER);
    let headline = "HOLDS with probability 1, but not in every fair run.";
    assert_says(&output, 0, &[headline, "as `probability-1` requests", "raftcheck replay"]);
    assert_one_lasso(&output);
    assert!(!words(&output).contains("raftcheck keep"), "{}", stdout(&output));
    assert_eq!(folder.answer()["answer"], "probability-1");
    assert!(folder.read("report.xml").contains("only with probability 1"));

    let replayed = folder.run(&format!("replay {}", folder.answer()["trace"].as_str().unwrap()));
    assert_says(&replayed, 0, &["holds with probability 1 only"]);
    assert_one_lasso(&replayed);
}

#[test]
fn a_violation_is_shown_as_one_lasso() {
    let folder = Folder::new();
    let output = folder.check(TWO, N1_LEADS);
    assert_says(
        &output,
        1,
        &["`eventually n1 leads` is VIOLATED.", "Fairness: ", "raftcheck keep"],
    );
    assert_one_lasso(&output);
    assert_eq!(folder.answer()["answer"], "violated");
    assert_eq!(folder.marks()["is_violation"], true);
}

#[test]
fn by_default_probability_1_is_a_violation() {
    let folder = Folder::new();
    let output = folder.check(WITH_LEARNER, SOME_LEADER);
    assert_says(
        &output,
        1,
        &[
            "is VIOLATED",
            "Random timers could leave the loop",
            "every fair run must reach the goal",
        ],
    );
    assert_eq!(folder.answer()["answer"], "violated");
    assert_exit(&folder.run(&format!("replay {TRACE}")), 1);
}

#[test]
fn restricted_fairness_is_named_and_saved() {
    let folder = Folder::new();
    let flags = format!("{TWO} --deliveries rounds --all-up --save own.toml");
    assert_says(&folder.check(&flags, SOME_LEADER), 0, &["rounds"]);
    let of_flags = folder.answer();
    assert_eq!(of_flags["fairness"]["deliveries"], "rounds");
    assert_says(&folder.run("check own.toml --json report.json --force"), 0, &["rounds"]);
    for field in ["fairness", "assumption"] {
        assert_eq!(folder.answer()[field], of_flags[field]);
    }
    assert!(folder.read("own.toml").contains("all-up = true"));
}

#[test]
fn an_assumption_is_printed_once() {
    let arguments = format!("check {TWO} -v");
    let queries = ["--liveness", SOME_LEADER, "--liveness", "eventually n1 leads or n2 leads"];
    let folder = Folder::new();
    let arguments = arguments.split(' ').chain(queries).chain(["--json", "report.json"]);
    let output = raftcheck(&arguments.collect_vec(), folder.0.path());
    let report = folder.report();
    for query in report["queries"].as_array().unwrap() {
        let assumption = query["liveness"]["assumption"].as_str().unwrap();
        let assumption = assumption.split_whitespace().join("");
        let said = stdout(&output).split_whitespace().join("");
        assert_eq!(said.matches(&assumption).count(), 1, "{}", stdout(&output));
    }
}

#[test]
fn options_for_fairness_are_refused_where_they_have_no_effect() {
    for option in ["--deliveries rounds", "--all-up", "--every-run"] {
        for rest in ["election-2", "recover-2-snapshot --except can-recover", "--driver ./none"] {
            let output = Folder::new().run(&format!("check {rest} {option}"));
            assert_exit(&output, 2);
            assert!(stderr(&output).contains("no effect"), "{}", stderr(&output));
        }
    }
}

#[test]
fn options_for_fairness_keep_the_properties_of_a_built_in_configuration() {
    let folder = Folder::new();
    let output = folder.run("check recover-2-snapshot --deliveries rounds --json report.json");
    assert_says(&output, 0, &["can-recover HOLDS in every fair run.", "rounds"]);
    let report = folder.report();
    let required = report["configs"][0]["properties_required"].as_array().unwrap();
    assert!(required.contains(&json!("can-recover")), "{report}");
    assert_eq!(report["recovery"][0]["answer"], "every-fair-run");
}

#[test]
fn the_recovery_of_several_configurations_is_summed_up() {
    let output = Folder::new().run("check sole-voter-1 recover-2-snapshot election-2");
    assert_says(
        &output,
        0,
        &["can-recover HOLDS in every fair run, in 2 of the 2 configurations", "Fairness: "],
    );
}

#[test]
fn a_lasso_replays_with_its_loop_marked_in_every_format() {
    let folder = Folder::new();
    assert_exit(&folder.check(TWO, N1_LEADS), 1);
    let files = "--svg r.svg --mermaid r.mmd --html r.html --itf r.json";
    let output = folder.run(&format!("replay {TRACE} {files}"));
    assert_says(&output, 1, &["`eventually n1 leads` is VIOLATED."]);
    assert_one_lasso(&output);
    assert!(!words(&output).contains("ordinary trace"), "{}", stdout(&output));
    assert!(folder.read("r.svg").contains("loop: repeats for ever"));
    assert!(folder.read("r.mmd").contains("    loop for ever\n"));
    assert!(folder.read("r.html").contains(r#""mark":"|""#));
    assert_eq!(parse_json(&folder.read("r.json"))["loop"], folder.marks()["loop_start"]);
}

#[test]
fn a_trace_without_marks_is_continued_to_a_lasso() {
    let folder = Folder::new();
    assert_exit(&folder.check(TWO, N1_LEADS), 1);
    let output = folder.replay_with(Value::Null);
    assert_says(&output, 1, &["`eventually n1 leads` is VIOLATED."]);
    assert_one_lasso(&output);
}

#[test]
fn a_lasso_with_wrong_marks_proves_no_violation() {
    let folder = Folder::new();
    assert_exit(&folder.check(&format!("{WITH_LEARNER} --every-run"), SOME_LEADER), 1);
    let steps = folder.read(TRACE).lines().count() - 2;
    for (field, value) in [
        ("loop_start", json!(steps - 1)),
        ("loop_start", json!(steps + 1)),
        ("loop_start", Value::Null),
        ("faults_end", json!(usize::MAX)),
    ] {
        let mut marks = folder.marks();
        marks[field] = value;
        let output = folder.replay_with(marks);
        assert_says(&output, 0, &["is not, or is no longer, a fair lasso", "nothing is violated"]);
    }
}

#[test]
fn wrong_marks_do_not_hide_a_violation() {
    let folder = Folder::new();
    assert_exit(&folder.check(TWO, N1_LEADS), 1);
    let mut marks = folder.marks();
    (marks["is_violation"], marks["can_leave"]) = (json!(false), json!(true));
    assert_says(&folder.replay_with(marks), 1, &["is VIOLATED"]);
}

#[test]
fn only_a_lasso_that_is_a_violation_is_kept() {
    let on_request = format!("{WITH_LEARNER} --probability-1");
    for (flags, query, code) in [(TWO, N1_LEADS, 0), (on_request.as_str(), SOME_LEADER, 2)] {
        let folder = Folder::new();
        std::fs::create_dir_all(folder.0.path().join(corpus::FOLDER)).unwrap();
        folder.check(flags, query);
        let output = folder.run(&format!("keep {TRACE}"));
        assert_exit(&output, code);
        assert_eq!(stderr(&output).contains("not a counterexample"), code == 2);
    }
}

#[test]
fn a_mutant_that_cannot_recover_is_saved_as_a_lasso() {
    let folder = Folder::new();
    let output = folder.run("mutants EL-17 --show");
    assert_says(&output, 0, &["X can-recover is violated"]);
    let path = "raftcheck-traces/mutant-EL-17.jsonl";
    assert!(folder.read(path).contains(r#""lasso":{"#));
    let replayed = folder.run(&format!("replay {path}"));
    assert_says(&replayed, 1, &["X can-recover is violated"]);
    assert!(!words(&replayed).contains("ordinary trace"), "{}", stdout(&replayed));
}

/// Blesses a configuration with recovery, replaces its answer in the baseline, and compares with that baseline.
fn compare_with_answer(line: &str) -> Output {
    const RECORDED: &str = "can-recover-in-every-fair-run = 1\n";
    let folder = Folder::new();
    assert_exit(&folder.run("bless sole-voter-1 --baseline baseline.toml"), 0);
    let baseline = folder.read("baseline.toml");
    assert!(baseline.contains(RECORDED), "{baseline}");
    folder.write("baseline.toml", &baseline.replace(RECORDED, line));
    folder.run("check sole-voter-1 --baseline baseline.toml")
}

#[test]
fn another_answer_than_in_the_baseline_is_a_change() {
    let output = compare_with_answer("can-recover-in-every-fair-run = 0\n");
    let change = "can-recover held only with probability 1, and now holds in every fair run";
    assert_says(&output, 4, &[change, "CHANGED: "]);
}

#[test]
fn a_baseline_without_answers_is_unchanged() {
    assert_says(&compare_with_answer(""), 0, &["unchanged since baseline.toml"]);
}
