//! The verdicts on chosen predicates.

use std::sync::Arc;

use raft_checker::check::{QueryReport, Task, Verdict};
use raft_checker::mutants;
use raft_checker::query::Kind::{self, Invariant, Reachable};
use raft_view::properties::PropertySet;

use super::{ENGINES, check, config, with_query};

const ELECTION_SAFETY: &str =
    "forall server s, t: s leads and t leads and s term = t term implies s = t";
const LOG_MATCHING: &str = "forall server s, t: forall index i: s term at i = t term at i implies forall index j: j > i or s at j = t at j";
const MATCH_WITHIN_LOG: &str = "forall server s, t: s leads implies s match t <= s last";

fn result(file: &str, kind: Kind, text: &str) -> QueryReport {
    let mut checked = check(&Task::new(&with_query(file, kind, text)), ENGINES[0]);
    assert_eq!(checked.report.verdict, checked.queries[0].verdict, "{text}");
    checked.queries.remove(0)
}

#[test]
fn the_invariants_of_the_manual_hold_and_keep_every_reduction() {
    let file = "servers = 2\nbounds.crashes = 'any'";
    let states = check(&Task::new(&config(file)), ENGINES[0]).report.states_hash;
    for text in [ELECTION_SAFETY, LOG_MATCHING, MATCH_WITHIN_LOG] {
        assert!(include_str!("../../../../docs/query-language.md").contains(text), "{text}");
        let report = check(&Task::new(&with_query(file, Invariant, text)), ENGINES[0]).report;
        assert_eq!((report.verdict, &report.states_hash), (Verdict::Holds, &states), "{text}");
    }
}

#[test]
fn mutants_violate_election_safety_and_log_matching() {
    for (id, text) in [("EL-02", ELECTION_SAFETY), ("RE-03", LOG_MATCHING)] {
        let queried = with_query("servers = 3", Invariant, text);
        let mut task = Task::new(&queried);
        task.skipped = PropertySet::all();
        task.mutant = Some(Arc::new(mutants::all().into_iter().find(|it| it.id == id).unwrap()));
        assert!(check(&task, ENGINES[0]).queries[0].run.is_some(), "{id}");
    }
}

#[test]
fn an_asymmetric_invariant_and_its_mirror_image_are_violated_in_every_engine() {
    for (engine, [a, b]) in itertools::iproduct!(ENGINES, [["n1", "n2"], ["n2", "n1"]]) {
        let queried = with_query("servers = 3", Invariant, &format!("{a} commit <= {b} commit"));
        let checked = check(&Task::new(&queried), engine);
        assert_eq!(
            checked.queries[0].values,
            [format!("{a} commit = 1"), format!("{b} commit = 0")]
        );
        assert_eq!((checked.report.symmetry, checked.lost_reductions.len()), (None, 1));
    }
}

#[test]
fn the_initial_state_counts_in_every_engine() {
    for engine in ENGINES {
        for (kind, text) in [(Invariant, "anybody term > 0"), (Reachable, "everybody term = 0")] {
            let checked = check(&Task::new(&with_query("servers = 1", kind, text)), engine);
            assert_eq!(
                checked.queries[0].run.as_ref().map(|it| it.actions.len()),
                Some(0),
                "{text} {engine:?}"
            );
        }
    }
}

#[test]
fn what_is_never_put_to_the_test_is_vacuous() {
    for (text, reason) in [
        (
            "n1 leads and n2 leads implies n1 term != n2 term",
            "`n1 leads and n2 leads` is never true",
        ),
        (
            "forall server s: s leads implies s campaigns implies s last = 0",
            "`s campaigns` is never true",
        ),
        ("never stale read served", "no read"),
        ("everybody is up", "no crash"),
        ("not committed 2 = b1", "no entry b1"),
        ("not anybody leads in 2", "no term above 1"),
        ("everybody commit < 3", "no index above 2"),
    ] {
        let found = result("servers = 2\nbounds.terms = 1", Invariant, text);
        assert!(
            found.verdict == Verdict::Vacuous && found.reason.as_ref().unwrap().ends_with(reason),
            "{found:?}"
        );
    }
}

#[test]
fn an_excluded_event_beside_a_real_claim_is_not_vacuous() {
    for text in [
        "n1 is down or n1 applied <= n1 commit",
        "n1 is up implies n1 commit <= n1 last",
        "n1 term >= 0",
    ] {
        assert_eq!(result("servers = 2", Invariant, text).verdict, Verdict::Holds, "{text}");
    }
}

#[test]
fn each_feature_is_reachable_only_with_its_setting() {
    let members = "bounds.members = [{ voters = [1], learners = [2] }]";
    for (setting, text) in [
        ("bounds.reads = 1", "read served"),
        ("bounds.crashes = 'any'", "n1 is down and n1 is voter"),
        ("bounds.snapshots = 1", "n1 snapshot = 2 and n1 at 1 = committed 1"),
        ("stability.pre_vote = true", "n1 is precandidate"),
        (members, "n2 is learner in n1 and n2 is voter"),
        (members, "majority is joint"),
    ] {
        let reach =
            |setting| result(&format!("servers = 2\nbounds.terms = 1\n{setting}"), Reachable, text);
        assert!(reach(setting).run.is_some(), "{text}");
        assert_eq!(reach("").verdict, Verdict::Vacuous, "{text}");
    }
}

#[test]
fn an_invariant_does_not_hold_if_another_has_ended_the_search() {
    let queried = config("invariants = ['everybody commit < 2', 'everybody term = 0']");
    let verdicts: Vec<_> =
        check(&Task::new(&queried), ENGINES[0]).queries.iter().map(|it| it.verdict).collect();
    assert_eq!(verdicts, [Verdict::Incomplete, Verdict::Violated]);
}
