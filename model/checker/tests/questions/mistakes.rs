//! Errors in questions and files, each with its place.

use raft_checker::scenario::file::ScenarioError;
use raft_checker::scenario::parser::question;

use super::{election, parse, with_servers};

#[test]
fn an_error_in_a_question_has_its_place_and_advice() {
    for (text, span, message, help) in [
        ("cann n1 leads", 0..4, "unexpected \"cann\" in the query", "did you mean can?"),
        ("can n1 leeds", 7..12, "unexpected \"leeds\" in the query", "did you mean leads?"),
        ("can anybdy leads", 4..10, "unexpected \"anybdy\" in the query", "did you mean anybody?"),
        (
            "can (n1 leads",
            13..13,
            "the query ends too early",
            "expected `)`, `and`, `or`, `implies`",
        ),
        (
            "can n1 leads)",
            12..13,
            "unexpected \")\" in the query",
            "expected `and`, `or`, `implies`",
        ),
        ("can n9 leads", 4..6, "there is no such server", "the servers are n1 to n3"),
        ("can n1 voted for n0", 17..19, "there is no such server", "the servers are n1 to n3"),
    ] {
        let error = question(text, 3).expect_err(text);
        assert_eq!(error.span, span, "{text}");
        assert_eq!(error.message, message, "{text}");
        assert_eq!(error.help.as_deref(), Some(help), "{text}");
    }
    for (text, span, message) in [
        ("can n1 at 0", 10..11, "\"0\" is not an index of 1 or more"),
        ("can committed 1 = 7", 18..19, "\"7\" is not an entry, such as x2, -2 or {1,2}2"),
        ("can n1 term =", 13..13, "the query ends before a number"),
        ("can n1 leads & n2 leads", 13..14, "'&' is not part of the query language"),
    ] {
        let error = question(text, 3).expect_err(text);
        assert_eq!((error.span, error.message.as_str()), (span, message), "{text}");
    }
}

/// Asserts that a file is refused, with the marked text and the message.
fn assert_refused(text: &str, marked: &str, message: &str) {
    match parse(text) {
        Err(ScenarioError::Invalid { error, .. }) => {
            assert_eq!(&text[error.span], marked, "{}", error.message);
            assert_eq!(error.message, message);
        }
        other => panic!("{message}: {other:?}"),
    }
}

#[test]
fn servers_that_raft_cannot_reach_are_refused() {
    for (servers, marked, message) in [
        (
            ["T1 [a2]", "T2 []", "T2 []"],
            "a2",
            "the server is in term 1, so it cannot have an entry of term 2",
        ),
        (
            ["T3 [a2 b1]", "T3 []", "T3 []"],
            "b1",
            "terms never decrease along a log: term 1 follows term 2",
        ),
        (
            ["T1 v1 [a1]", "T1 v1 [b1]", "T0 []"],
            "b1",
            "n1 has a different entry at index 1, though both logs have an entry of term 1 there or later",
        ),
        (["T1 v7 []", "T0 []", "T0 []"], "v7", "there is no server n7 to vote for"),
        (
            ["T1 v1 [a1]", "T0 []", "T0 []"],
            "a1",
            "no server can have been leader in term 1, so no entry can have this term",
        ),
        (["T1 [A1]", "T1 []", "T1 []"], "A1", "\"A1\" is not an entry, such as x2 or -2"),
    ] {
        assert_refused(&with_servers("", servers, &[("can n1 leads", "yes")]), marked, message);
    }
    let question = [("can n1 leads", "yes")];
    let unknown = election("", &question).replace("n3 =", "n4 =");
    assert_refused(&unknown, "n4", "\"n4\" is not n3");
}

#[test]
fn unknown_names_in_a_file_are_marked() {
    let question = [("can n1 leads", "yes")];
    let file = |lines: &str| election(lines, &question);
    let lost = file("lost = [\"AppendEntry\"]");
    assert_refused(&lost, "AppendEntry", "there is no such message type");
    let Err(ScenarioError::Invalid { error, .. }) = parse(&lost) else { panic!("refused") };
    assert_eq!(error.help.as_deref(), Some("did you mean AppendEntries?"));
    let partition = file("partition = [[\"n1\", \"n2\"], [\"n5\"]]");
    assert_refused(&partition, "n5", "there is no such server");
    let partition = file("partition = [[\"n1\", \"n2\"], [\"n2\", \"n3\"]]");
    assert_refused(&partition, "\"n2\"", "n2 is in two groups of the partition");
    assert_refused(
        &file("stay-down = [\"n2\"]"),
        "n2",
        "n2 must stay down, but is up when the search starts",
    );
    let answer = election("", &[("can n1 leads", "survives")]);
    assert_refused(&answer, "\"survives\"", "this is not a possible answer to the question");
    assert_refused(
        &election("", &[("can n1 leeds", "yes")]),
        "leeds",
        "unexpected \"leeds\" in the query",
    );
}

#[test]
fn a_script_that_ends_in_an_impossible_line_is_refused() {
    let lines = "script = [\"n1 election timeout\", \"n2 <- n3 vote?\"]";
    let text = election(lines, &[("can n1 leads", "yes")]);
    assert_refused(&text, "\"n2 <- n3 vote?\"", "this step of the script is not possible");
    let Err(ScenarioError::Invalid { error, .. }) = parse(&text) else { panic!("refused") };
    let help = error.help.unwrap_or_default();
    assert!(help.contains("n2 <- n1 vote?"), "{help}");
}
