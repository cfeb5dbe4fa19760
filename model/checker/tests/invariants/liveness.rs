//! Liveness properties of the user.

use raft_checker::check::{QueryReport, Verdict};
use raft_checker::fair_runs::Answer;
use raft_checker::query::Kind::Liveness;
use raft_checker::query::Query;
use raft_checker::runs::corpus::Counterexample;
use raft_checker::runs::trace_file;
use raft_core::Paper;

use super::{ENGINES, check, check_mutant, with_query};

const ALL_APPLY: &str =
    "eventually forall server s: forall index i: committed i implies s applied i";
const TWO: &str = "servers = 2\nbounds = { terms = 2, crashes = 1 }";

fn result(file: &str, text: &str) -> QueryReport {
    let mut checked = check(&with_query(file, Liveness, text), ENGINES[0]);
    assert_eq!(checked.summary.verdict, checked.queries[0].verdict, "{text}");
    checked.queries.remove(0)
}

#[test]
fn every_engine_agrees_on_true_and_false_properties() {
    for (text, verdict) in [
        (ALL_APPLY, Verdict::Holds),
        ("eventually anybody leads", Verdict::Holds),
        ("forall index i: committed i leads to everybody applied i", Verdict::Holds),
        ("forall server s: s is down leads to s is up", Verdict::Holds),
        ("eventually n1 leads", Verdict::Violated),
        ("forall server s: s campaigns leads to s leads", Verdict::Violated),
    ] {
        for engine in ENGINES {
            let checked = check(&with_query(TWO, Liveness, text), engine);
            let found = &checked.queries[0];
            assert_eq!(
                (found.verdict, found.run.is_some()),
                (verdict, verdict == Verdict::Violated),
                "{text} {engine:?}"
            );
        }
    }
}

fn with_mutant(file: &str, text: &str, id: &str) -> Answer {
    let asked = with_query(file, Liveness, text);

    check_mutant(&asked, id, ENGINES[0]).queries.remove(0).liveness.unwrap().answer
}

fn answer(file: &str, text: &str) -> Answer {
    result(file, text).liveness.unwrap().answer
}

#[test]
fn a_follower_that_never_gets_the_next_entry_violates_the_example_of_the_manual() {
    assert!(include_str!("../../../../docs/query-language.md").contains(ALL_APPLY));
    let file = "bounds = { terms = 1, snapshots = 1 }";
    assert_eq!(with_mutant(file, ALL_APPLY, "LV-08"), Answer::Violated);
}

#[test]
fn a_bug_that_only_costs_an_election_violates_no_query() {
    assert_eq!(with_mutant("servers = 2", ALL_APPLY, "LV-11"), Answer::EveryFairRun);
}

#[test]
fn a_candidate_that_resets_the_timer_of_a_better_one_leaves_only_probability_1() {
    let answers = ["", "\nfairness.probability-1 = true"].map(|request| {
        with_mutant(&format!("{TWO}{request}"), "eventually anybody leads", "LV-01")
    });
    assert_eq!(answers, [Answer::Violated, Answer::ProbabilityOne]);
}

#[test]
#[ignore = "merge: several searches of fair runs"]
fn a_bug_that_needs_a_server_to_stay_down_is_found_unless_all_are_up() {
    let file = "stability = { pre_vote = true, check_quorum = true }\nbounds.commands = 0";
    let [some_down, all_up] = ["", "\nfairness.all-up = true"]
        .map(|it| with_mutant(&format!("{file}{it}"), "eventually anybody leads", "P-05"));
    assert_eq!((some_down, all_up), (Answer::Violated, Answer::EveryFairRun));
}

#[test]
fn quantifiers_skip_the_servers_that_stay_down_but_a_named_server_is_up() {
    let file = "bounds = { terms = 1, commands = 0 }";
    for text in [
        "eventually everybody applied 1",
        "eventually n3 applied 1",
        "eventually majority applied 1",
    ] {
        assert_eq!(answer(file, text), Answer::EveryFairRun, "{text}");
    }
    let three = "eventually exists server a, b, c: a != b and b != c and a != c";
    let late = "eventually exists server a, b, c: a != b and b != c and a != c and a applied 1";
    assert_eq!((answer(file, three), answer(file, late)), (Answer::EveryFairRun, Answer::Violated));
}

#[test]
fn the_known_loops_of_raft_core_are_those_of_the_manual() {
    const VOTER_LEADS: &str = "eventually exists server s: s leads and s is voter";
    let [both, pre_vote, none] =
        ["pre_vote = true, check_quorum = true", "pre_vote = true", "pre_vote = false"];
    for (servers, members, stability, text, expected) in [
        ("servers = 2\nspares = 1", "[1], learners = [2]", both, VOTER_LEADS, Answer::EveryFairRun),
        ("spares = 2", "[1], learners = [2, 3]", both, VOTER_LEADS, Answer::ProbabilityOne),
        ("spares = 1", "[1, 2], learners = [3]", none, VOTER_LEADS, Answer::ProbabilityOne),
        ("spares = 1", "[1, 2], learners = [3]", pre_vote, VOTER_LEADS, Answer::EveryFairRun),
        ("servers = 3", "[1, 2]", none, VOTER_LEADS, Answer::EveryFairRun),
    ] {
        let bounds =
            format!("terms = 1, commands = 0, crashes = 1, members = [{{ voters = {members} }}]");
        let file = format!("{servers}\nstability = {{ {stability} }}\nbounds = {{ {bounds} }}");
        let file = file + "\nfairness.probability-1 = true";
        assert_eq!(answer(&file, text), expected, "{file}");
    }
}

#[test]
fn a_timer_that_is_never_reset_runs_out() {
    let file = "bounds = { terms = 1, commands = 0, members = [{ voters = [1, 2] }] }";
    assert_eq!(
        result(file, "eventually forall server s, t: s term = t term").verdict,
        Verdict::Holds
    );
}

#[test]
fn renumbering_keeps_the_terms_and_distances_that_a_query_can_see() {
    // n2 lacks the entry of n1, so it can lose any number of elections before n1 times out.
    let file = "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 1 }";
    for (text, expected) in [
        ("eventually anybody leads and everybody term < 9", Answer::Violated),
        ("eventually anybody leads or anybody term = 9", Answer::EveryFairRun),
        (
            "eventually exists server s: s leads and (s last < 2 or s term < s term at 1 + 7)",
            Answer::Violated,
        ),
    ] {
        assert_eq!(answer(file, text), expected, "{text}");
    }
}

#[test]
fn a_query_that_compares_terms_with_indexes_is_undecided_if_terms_keep_growing() {
    let file = "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 1 }";
    let found = result(file, "eventually exists server s: s leads and s term >= s last");
    assert_eq!(found.verdict, Verdict::Incomplete);
    assert_eq!(
        found.liveness.unwrap().reason,
        Some(raft_view::verdict::Incomplete::FairRunsUnbounded)
    );
}

#[test]
fn a_fault_after_the_trigger_can_prevent_the_response() {
    // Whenever the trigger is true and the faults end, the write becomes durable. Only a crash loses it.
    let text = "n1 term = 1 and n1 writes > 0 and n1 last = 2 leads to n1 disk last = 2 and n1 disk term = 1";
    let file = |crashes| {
        format!("servers = 1\ndisk = 'queued'\nbounds = {{ terms = 1, crashes = {crashes} }}")
    };
    assert_eq!(result(&file(0), text).verdict, Verdict::Holds);
    assert_eq!(result(&file(1), text).verdict, Verdict::Violated);
}

#[test]
fn no_client_helps_once_the_faults_end() {
    assert_eq!(result("servers = 1", "eventually committed 2").verdict, Verdict::Violated);
}

#[test]
fn a_trigger_within_the_script_counts() {
    let file = "servers = 1\nscript = ['n1 election timeout']\nbounds.terms = 1";
    assert_eq!(result(file, "n1 term = 0 leads to n1 term = 2").verdict, Verdict::Violated);
}

#[test]
fn a_trigger_that_is_never_true_is_vacuous() {
    let found =
        result("servers = 2\nbounds.terms = 1", "n1 leads and n2 leads leads to n1 is follower");
    assert!(found.reason.unwrap().contains("`n1 leads and n2 leads` is never true"));
}

#[test]
fn a_counterexample_says_what_waits_and_recurs_from_its_file() {
    let QueryReport { query, liveness, .. } = result("servers = 2", "eventually n1 leads");
    let lasso = liveness.unwrap().lasso.unwrap();
    assert!(lasso.explain(100).contains("Waits for ever: `n1 leads`."), "{}", lasso.explain(100));
    let file = String::from_utf8(lasso.to_bytes(query.subject())).unwrap();
    assert!(Counterexample::parse(&file).unwrap().recurrence(&Paper).is_some());
}

#[test]
fn a_counterexample_without_a_loop_as_release_0_5_saved_it_recurs() {
    let QueryReport { query, run, .. } = result("servers = 2", "eventually n1 leads");
    let file = String::from_utf8(trace_file::to_bytes(&run.unwrap(), query.subject())).unwrap();
    assert!(Counterexample::parse(&file).unwrap().recurrence(&Paper).is_some());
}

#[test]
fn a_text_that_is_no_liveness_property_is_refused() {
    for text in [
        "n1 leads",
        "eventually",
        "n1 leads leads to",
        "eventually old n1 leads",
        "n1 leads leads to eventually n2 leads",
    ] {
        assert!(Query::parse(Liveness, text, 3).is_err(), "{text}");
    }
}
