//! Liveness properties of the user.

use std::sync::Arc;

use raft_checker::check::{QueryReport, Task, Verdict};
use raft_checker::evidence::mutants;
use raft_checker::query::Kind::Liveness;
use raft_checker::query::Query;
use raft_checker::runs::corpus::Counterexample;
use raft_checker::runs::trace_file;
use raft_core::Paper;
use raft_view::properties::PropertySet;

use super::{ENGINES, check, with_query};

const ALL_APPLY: &str =
    "eventually forall server s: forall index i: committed i implies s applied i";
const TWO: &str = "servers = 2\nbounds = { terms = 2, crashes = 1 }";

fn result(file: &str, text: &str) -> QueryReport {
    let mut checked = check(&Task::new(&with_query(file, Liveness, text)), ENGINES[0]);
    assert_eq!(checked.report.verdict, checked.queries[0].verdict, "{text}");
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
            let checked = check(&Task::new(&with_query(TWO, Liveness, text)), engine);
            let found = &checked.queries[0];
            assert_eq!(
                (found.verdict, found.run.is_some()),
                (verdict, verdict == Verdict::Violated),
                "{text} {engine:?}"
            );
        }
    }
}

#[test]
fn a_follower_that_never_learns_of_a_commit_violates_the_example_of_the_manual() {
    assert!(include_str!("../../../../docs/query-language.md").contains(ALL_APPLY));
    let queried = with_query("servers = 2", Liveness, ALL_APPLY);
    let mut task = Task::new(&queried);
    task.skipped = PropertySet::all();
    task.mutant = Some(Arc::new(mutants::all().into_iter().find(|it| it.id == "LV-11").unwrap()));
    assert!(check(&task, ENGINES[0]).queries[0].run.is_some());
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
    let QueryReport { query, run, .. } = result("servers = 2", "eventually n1 leads");
    let run = run.unwrap();
    let stall = query.describe_stall(&run, &Paper, 100).unwrap();
    assert!(
        stall.contains("Waits for ever: `n1 leads`.") && stall.contains("n2 heartbeat"),
        "{stall}"
    );
    let file = String::from_utf8(trace_file::to_bytes(&run, query.subject())).unwrap();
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
