//! The verdicts on chosen predicates.

use raft_checker::check::{QueryReport, Verdict};
use raft_checker::query::Kind::{self, Invariant, Reachable};

use super::{ENGINES, check, check_mutant, config, with_query};

const ELECTION_SAFETY: &str =
    "forall server s, t: s leads and t leads and s term = t term implies s = t";
const LOG_MATCHING: &str = "forall server s, t: forall index i: s term at i = t term at i implies forall index j: j > i or s at j = t at j";
const MATCH_WITHIN_LOG: &str = "forall server s, t: s leads implies s match t <= s last";

fn result(file: &str, kind: Kind, text: &str) -> QueryReport {
    let mut checked = check(&with_query(file, kind, text), ENGINES[0]);
    assert_eq!(checked.summary.verdict, checked.queries[0].verdict, "{text}");
    checked.queries.remove(0)
}

#[test]
fn the_invariants_of_the_manual_hold_and_keep_every_reduction() {
    let file = "servers = 2\nbounds.crashes = 'any'";
    let states = check(&config(file), ENGINES[0]).summary.states_hash;
    for text in [ELECTION_SAFETY, LOG_MATCHING, MATCH_WITHIN_LOG] {
        assert!(include_str!("../../../../docs/query-language.md").contains(text), "{text}");
        let report = check(&with_query(file, Invariant, text), ENGINES[0]).summary;
        assert_eq!((report.verdict, &report.states_hash), (Verdict::Holds, &states), "{text}");
    }
}

#[test]
fn mutants_violate_election_safety_and_log_matching() {
    for (id, text) in [("EL-02", ELECTION_SAFETY), ("RE-03", LOG_MATCHING)] {
        let asked = with_query("servers = 3", Invariant, text);

        assert!(check_mutant(&asked, id, ENGINES[0]).queries[0].run.is_some(), "{id}");
    }
}

#[test]
fn an_asymmetric_invariant_and_its_mirror_image_are_violated_in_every_engine() {
    for (engine, [a, b]) in itertools::iproduct!(ENGINES, [["n1", "n2"], ["n2", "n1"]]) {
        let asked = with_query("servers = 3", Invariant, &format!("{a} commit <= {b} commit"));
        let checked = check(&asked, engine);
        assert_eq!(
            checked.queries[0].values,
            [format!("{a} commit = 1"), format!("{b} commit = 0")]
        );
        assert_eq!((checked.summary.symmetry, checked.lost_reductions.len()), (None, 1));
    }
}

#[test]
fn the_initial_state_counts_in_every_engine() {
    for engine in ENGINES {
        for (kind, text) in [(Invariant, "anybody term > 0"), (Reachable, "everybody term = 0")] {
            let checked = check(&with_query("servers = 1", kind, text), engine);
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
        ("never stale read served", "no read (see `reads`)"),
        ("everybody is up", "no crash (see `crashes`)"),
        ("not committed 2 = b1", "no entry b1 (see `commands`)"),
        ("not anybody leads in 2", "no term above 1 (see `terms`)"),
        ("everybody commit < 3", "no index above 2 (see `commands`)"),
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
        (members, "n1 at 2 = {1,2>1+2}1 and n1 at 3 = {1+2}1 and n1 at 1 = no-op@1"),
        (members, "not n2 committed 4 and n1 committed 4 and quorum v of n1: v committed 4"),
        ("disk = 'queued'", "n1 is L1 [-1] c0 w1"),
    ] {
        let reach =
            |setting| result(&format!("servers = 2\nbounds.terms = 1\n{setting}"), Reachable, text);
        assert!(reach(setting).run.is_some(), "{text}");
        assert_eq!(reach("").verdict, Verdict::Vacuous, "{text}");
    }
}

#[test]
fn an_invariant_does_not_hold_if_another_has_ended_the_search() {
    let asked = config("invariants = ['everybody commit < 2', 'everybody term = 0']");
    let verdicts: Vec<_> = check(&asked, ENGINES[0]).queries.iter().map(|it| it.verdict).collect();
    assert_eq!(verdicts, [Verdict::Incomplete, Verdict::Violated]);
}

#[test]
fn a_state_within_the_script_violates_an_invariant_in_every_engine() {
    let file = "servers = 2\nscript = ['n1 election timeout', 'n2 <- n1 vote?', 'n1 <- n2 vote']\nbounds.terms = 1";
    let texts = [("not n1 campaigns", 1), ("n1 term > 0", 0), ("n2 term = old n2 term", 2)];
    for (engine, (text, step)) in itertools::iproduct!(ENGINES, texts) {
        let checked = check(&with_query(file, Invariant, text), engine);
        let steps = checked.queries[0].run.as_ref().map(|it| it.actions.len());
        assert_eq!(
            (checked.summary.verdict, steps),
            (Verdict::Violated, Some(step)),
            "{text} {engine:?}"
        );
    }
}

#[test]
fn a_state_within_the_script_is_reachable() {
    let file = "servers = 2\nscript = ['n1 election timeout', 'n2 <- n1 vote?', 'n1 <- n2 vote']\nbounds.terms = 1";
    assert_eq!(result(file, Reachable, "n1 campaigns").run.map(|it| it.actions.len()), Some(1));
}

#[test]
fn only_a_crash_lowers_a_commit_index() {
    let verdict = |text| result("servers = 2\nbounds.crashes = 'any'", Invariant, text).verdict;
    assert_eq!(verdict("forall server s: s commit >= old s commit"), Verdict::Violated);
    assert_eq!(verdict("forall server s: s is down or s commit >= old s commit"), Verdict::Holds);
}

#[test]
fn an_action_property_can_read_the_history_before_a_step() {
    let text = "forall index i: committed i and not old committed i implies anybody commit > 0";
    assert_eq!(result("servers = 2", Invariant, text).verdict, Verdict::Holds);
    let found = result("servers = 2", Invariant, "not committed 1 or old committed 1");
    assert_eq!(found.values, ["committed 1 = -1", "old committed 1 = nothing"]);
}

#[test]
fn a_term_variable_has_values_while_all_logs_are_empty() {
    let found =
        result("servers = 1\ndisk = 'queued'", Invariant, "forall term t: not n1 campaigns in t");
    assert_eq!(found.values, ["t = 1", "n1 is candidate", "n1 term = 1"]);
}

#[test]
fn a_quorum_leaves_out_removed_servers_and_a_majority_says_that_it_does_not() {
    let file = "bounds = { terms = 1, commands = 0, members = [{ voters = [1] }] }";
    let on = |who| {
        let premise = "forall server s: forall index i: s committed i and s is not joint implies";
        result(file, Invariant, &format!("{premise} {who} at i = s at i"))
    };
    assert_eq!(on("quorum v of s: v").verdict, Verdict::Holds);
    assert!(on("majority").notes[0].contains("quorum v of s"));
}

#[test]
fn a_setting_that_fixes_what_a_query_reads_is_named() {
    for (text, advice, setting) in [
        ("n1 applied <= n1 last", "apply = \"separate\"", "apply = 'separate'"),
        ("n1 disk term <= n1 term", "disk = \"queued\"", "disk = 'queued'"),
        ("n1 snapshot <= n1 last", "snapshots = 1", "bounds.snapshots = 1"),
        ("n1 is down or n1 commit <= n1 last", "crashes = 1", "bounds.crashes = 1"),
    ] {
        let notes = |setting| result(&format!("servers = 1\n{setting}"), Invariant, text).notes;
        assert!(notes("")[0].contains(advice) && notes(setting).is_empty(), "{text}");
    }
}

#[test]
fn a_mutant_is_idle_only_under_settings_that_hide_its_bug() {
    for (engine, (disk, is_idle)) in
        itertools::iproduct!(ENGINES, [("atomic", true), ("queued", false)])
    {
        let file = format!(
            "servers = 2\ndisk = '{disk}'\nbounds = {{ terms = 1, commands = 0, crashes = 1 }}"
        );
        let asked = with_query(&file, Invariant, "everybody term <= 1");
        assert_eq!(
            check_mutant(&asked, "PE-04", engine).is_mutant_idle,
            is_idle,
            "{disk} {engine:?}"
        );
    }
}
