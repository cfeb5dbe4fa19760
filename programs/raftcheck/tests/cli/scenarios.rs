//! `raftcheck ask`: its exit codes, its runs and its report.

use raft_testing::{assert_exit, parse_json, stderr, stdout};

use crate::support::{complaints, folder_with, raftcheck};

/// A scenario whose exploration takes a moment.
const ELECTION: &str = r#"
about = "An election."
source = "A test."
leaves-out = "Nearly everything."
lost = ["AppendEntries"]

[servers]
n1 = "T0 []"
n2 = "T0 []"
n3 = "T0 []"

[bounds]
max_term = 1
election_timeouts = 2

[[question]]
ask = "can n1 leads"
answer = "yes"

[[question]]
ask = "never n1 leads and n2 leads"
answer = "yes"
"#;

#[test]
fn answers_as_expected_exit_0() {
    let (folder, _) = folder_with("election.toml", ELECTION);
    let output = raftcheck(&["ask", "election.toml"], folder.path());
    assert_exit(&output, 0);
    let text = stdout(&output);
    assert!(text.contains("2 of 2 questions answered, 2 of them as expected."), "{text}");
    assert_eq!(complaints(&output), "", "progress is for terminals");
}

#[test]
fn a_wrong_pinned_answer_exits_1() {
    let wrong = ELECTION.replacen("\"yes\"", "\"no\"", 1);
    let (folder, _) = folder_with("election.toml", &wrong);
    let output = raftcheck(&["ask", "election.toml"], folder.path());
    assert_exit(&output, 1);
    let text = stdout(&output);
    assert!(
        text.contains("WRONG: question 1 of election: yes, but the file expects no."),
        "{text}"
    );
}

#[test]
fn a_bad_file_exits_2_and_shows_the_place() {
    let (folder, _) = folder_with("election.toml", &ELECTION.replace("n1 leads\"", "n1 leeds\""));
    let output = raftcheck(&["ask", "election.toml"], folder.path());
    assert_exit(&output, 2);
    assert_eq!(stdout(&output), "");
    let text = stderr(&output);
    assert!(text.contains("election.toml:17:15") && text.contains("did you mean leads?"), "{text}");
}

#[test]
fn an_unknown_scenario_exits_2_and_names_those_that_are_like_it() {
    let (folder, _) = folder_with("election.toml", ELECTION);
    let output = raftcheck(&["ask", "split-votes"], folder.path());
    assert_exit(&output, 2);
    assert!(stderr(&output).contains("did you mean split-vote?"), "{}", stderr(&output));
    for (arguments, message) in [
        (&["ask", "--show", "1"][..], "--show requires exactly one scenario"),
        (&["ask", "election.toml", "--show", "3"], "election has no question 3"),
        (&["ask", "election.toml", "--show", "0"], "0 is not in 1.."),
        (&["ask", "missing.toml"], "cannot read missing.toml"),
    ] {
        let output = raftcheck(arguments, folder.path());
        assert_exit(&output, 2);
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
    }
}

#[test]
fn a_time_limit_makes_it_incomplete() {
    let endless = ELECTION
        .replace("lost = [\"AppendEntries\"]", "")
        .replace("max_term = 1", "max_term = 9")
        .replace("election_timeouts = 2", "election_timeouts = 20")
        .replace("n1 leads and n2 leads", "n1 leads in 1 and n2 leads in 1");
    let (folder, _) = folder_with("endless.toml", &endless);
    let arguments = ["ask", "endless.toml", "--time-limit", "100ms", "--threads", "1"];
    let output = raftcheck(&arguments, folder.path());
    assert_exit(&output, 6);
    let text = stdout(&output);
    assert!(text.contains("INCOMPLETE: question 2 of endless: the time limit"), "{text}");
}

#[test]
fn show_prints_the_run_that_decides_a_question() {
    let (folder, _) = folder_with("election.toml", ELECTION);
    let output = raftcheck(&["ask", "election.toml", "--show", "1"], folder.path());
    assert_exit(&output, 0);
    let text = stdout(&output);
    assert!(text.contains("step  action") && text.contains("n1 election timeout"), "{text}");
    assert!(text.contains("L1 [-1] c0"), "{text}");
    let output = raftcheck(&["ask", "election.toml", "--show", "2"], folder.path());
    assert_exit(&output, 0);
    assert!(stdout(&output).contains("No single run answers this question"), "{}", stdout(&output));
}

#[test]
fn the_report_has_every_question() {
    let (folder, _) = folder_with("election.toml", ELECTION);
    let output = raftcheck(&["ask", "election.toml", "--json", "-"], folder.path());
    assert_exit(&output, 0);
    let report = parse_json(&stdout(&output));
    assert_eq!(report["exit_code"], 0);
    let scenario = &report["scenarios"][0];
    assert_eq!((&scenario["name"], &scenario["complete"]), (&"election".into(), &true.into()));
    let questions = scenario["questions"].as_array().expect("a list");
    assert_eq!(questions.len(), 2);
    assert_eq!(questions[0]["ask"], "can n1 leads");
    assert_eq!(
        (&questions[0]["answer"], &questions[0]["expected"]),
        (&"yes".into(), &"yes".into())
    );
    assert!(questions[0]["witnesses"][0]["steps"].as_u64().expect("a count") > 0);
    assert_eq!(questions[1]["witnesses"], serde_json::json!([]));
}
