//! `raftgate compare`.

use raft_testing::{assert_exit, parse_json, stderr, stdout};

use super::command;

/// Runs it, and asserts its exit code. Returns its standard output and its standard error.
#[track_caller]
fn compare(arguments: &str, code: i32) -> (String, String) {
    let arguments: Vec<_> = ["compare"].into_iter().chain(arguments.split(' ')).collect();
    let output = command(&arguments).output().expect("raftgate was built");
    assert_exit(&output, code);
    (stdout(&output), stderr(&output))
}

#[test]
fn without_lean_nothing_is_called_equal() {
    let (said, error) = compare("--lake no-such-lake", 2);
    assert!(said.is_empty() && error.contains("cannot run no-such-lake"), "{said}{error}");
}

#[test]
fn a_model_that_does_not_build_is_not_replaced_by_an_older_one() {
    let (said, error) = compare("--lake false", 2);
    assert!(said.is_empty() && error.contains("cannot build the Lean model"), "{said}{error}");
}

#[test]
fn an_unknown_mutant_gets_a_suggestion() {
    assert!(compare("--mutant EL-4", 2).1.contains("EL-04"));
}

#[test]
#[ignore = "merge: needs Lean"]
fn a_mutant_differs_from_the_model_in_a_named_field_with_any_number_of_threads() {
    let [one, three] =
        [1, 3].map(|it| compare(&format!("--mutant RE-07 --threads {it} --json -"), 3));
    assert_eq!(one.0, three.0);
    let difference = &parse_json(&one.0)["difference"];
    assert!(difference["fields"][0]["path"].as_str().unwrap().ends_with("match_index"));
    let mut functions = difference["functions"].as_array().unwrap().iter();
    assert!(functions.any(|it| it["model"]["name"] == "followerMatches"), "{difference}");
    assert!(one.1.contains("DIFFERENT"), "{}", one.1);
}
