//! Answers to questions about an election among three servers.

use raft_checker::control::{Control, StopReason};
use raft_checker::scenario::ask::{Answers, Verdict, ask};

use super::{election, parse, with_servers};

const ELECTION_ALONE: &str = "lost = [\"AppendEntries\"]";

fn answers(lines: &str, questions: &[(&str, &str)]) -> Answers {
    let text = election(lines, questions);
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{error}"));
    ask(&scenario, None, 1, &Control::default())
}

/// Returns the answers' names.
fn names(answers: &Answers) -> Vec<&'static str> {
    let names = answers.questions.iter().map(|q| q.answer.map_or("none", |answer| answer.name()));
    names.collect()
}

#[test]
fn the_initial_state_counts() {
    let questions = [
        ("can n1 term = 0", "yes"),
        ("never n1 term = 0", "no"),
        ("always n1 term = 7", "no"),
        ("always n1 term <= 1", "yes"),
    ];
    let answers = answers(ELECTION_ALONE, &questions);
    assert_eq!(answers.verdict(), Verdict::Answered, "{:?}", names(&answers));
    for answered in &answers.questions[..3] {
        let steps: Vec<usize> = answered.witnesses.iter().map(|witness| witness.steps).collect();
        assert_eq!(steps, [0], "{}", answered.ask);
    }
    assert!(answers.questions[3].witnesses.is_empty(), "all states decide it");
}

#[test]
fn questions_can_share_a_goal() {
    let questions = [
        ("can n1 leads", "yes"),
        ("never n1 leads", "no"),
        ("always not n1 leads", "no"),
        ("can n1 leads", "yes"),
        ("can n1 leads and n2 leads", "no"),
        ("never n1 leads and n2 leads", "yes"),
    ];
    let answers = answers(ELECTION_ALONE, &questions);
    assert_eq!(answers.verdict(), Verdict::Answered, "{:?}", names(&answers));
    let steps: Vec<usize> =
        answers.questions[..4].iter().map(|answered| answered.witnesses[0].steps).collect();
    assert!(steps.iter().all(|count| *count == steps[0] && *count > 0), "{steps:?}");
}

/// Without a count, a crash may be one step with its restart. A question can ask about the time between them.
#[test]
fn a_server_that_crashes_any_number_of_times_can_be_down() {
    let text = election(ELECTION_ALONE, &[("can n1 is down and n2 is down", "yes")]);
    let text = text.replace("[bounds]\n", "[bounds]\ncrashes = \"any\"\n");
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{error}"));
    let answers = ask(&scenario, None, 1, &Control::default());
    assert_eq!(names(&answers), ["yes"], "{}", answers.bounds);
}

#[test]
fn every_flipped_answer_is_wrong() {
    let flipped = [("can n1 leads", "no"), ("never n1 leads", "yes"), ("always n1 is up", "no")];
    let fates = [("fate of -1 at 1", "vanishes"), ("fate of x1 at 1", "either")];
    for question in flipped.into_iter().chain(fates) {
        let answers = answers("", &[question]);
        assert!(answers.questions[0].answer.is_some(), "{question:?}");
        assert!(answers.questions[0].is_wrong(), "{question:?}");
        assert_eq!(answers.verdict(), Verdict::Wrong, "{question:?}");
    }
}

#[test]
fn a_lost_kind_of_message_never_arrives_and_the_bounds_say_so() {
    let question = [("can n2 at 1 = -1 and not n2 leads", "yes")];
    assert_eq!(names(&answers("", &question)), ["yes"]);
    let without = answers(ELECTION_ALONE, &question);
    assert_eq!(names(&without), ["no"]);
    assert!(without.bounds.contains("AppendEntries is always lost"), "{}", without.bounds);
    let no_votes = answers("lost = [\"RequestVoteReply\"]", &[("can anybody leads", "no")]);
    assert_eq!(no_votes.verdict(), Verdict::Answered);
}

#[test]
fn a_partition_lets_only_the_majority_elect() {
    let lines = "partition = [[\"n1\"], [\"n2\", \"n3\"]]";
    let questions = [
        ("can n1 leads", "no"),
        ("can n2 leads", "yes"),
        ("can n1 campaigns in 1", "yes"),
        ("can n1 at 1", "no"),
    ];
    let answers = answers(lines, &questions);
    assert_eq!(answers.verdict(), Verdict::Answered, "{:?}", names(&answers));
    assert!(answers.bounds.contains("no message between n1 and n2 n3"), "{}", answers.bounds);
}

#[test]
fn an_exploration_that_was_stopped_answers_only_what_it_has_seen() {
    let text = election("", &[("can n1 term = 0", "yes"), ("can n1 term = 9", "no")]);
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{error}"));
    let control = Control::default();
    control.stop(StopReason::Interrupted);
    let answers = ask(&scenario, None, 1, &control);
    assert_eq!(names(&answers)[1], "none");
    assert_eq!(answers.verdict(), Verdict::Incomplete);
}

#[test]
fn an_entry_above_a_replaced_one_vanishes() {
    // If n1 leads, its no-op entry replaces b1 at index 2. Nothing is ever committed at index 3.
    let servers = ["T2 [a1]", "T2 [a1 b1 c1]", "T2 [a1]"];
    let lines = "partition = [[\"n1\", \"n3\"], [\"n2\"]]";
    let questions = [
        ("fate of a1 at 1", "survives"),
        ("fate of b1 at 2", "vanishes"),
        ("fate of c1 at 3", "vanishes"),
        // No log of the start has it.
        ("fate of d1 at 3", "undecided"),
    ];
    let text = with_servers(lines, servers, &questions).replace("max_term = 1", "max_term = 3");
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{error}"));
    let answers = ask(&scenario, None, 1, &Control::default());
    assert_eq!(answers.verdict(), Verdict::Answered, "{:?}", names(&answers));
}

#[test]
fn a_fate_knows_the_entries_of_the_script() {
    // n1 leads term 1 alone with its entries -1 and a1; n2 leads term 2 with n3.
    let lines = "script = [\"n1 election timeout\", \"n2 <- n1 vote?\", \"n1 <- n2 vote\", \
                 \"n1 <- client\"]\npartition = [[\"n1\"], [\"n2\", \"n3\"]]";
    let questions = [("fate of -1 at 1", "vanishes"), ("fate of a1 at 2", "vanishes")];
    let text = election(lines, &questions).replace("max_term = 1", "max_term = 2\nproposals = 1");
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{error}"));
    let answers = ask(&scenario, None, 1, &Control::default());
    assert_eq!(answers.verdict(), Verdict::Answered, "{:?}", names(&answers));
}
