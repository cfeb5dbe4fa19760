//! Checks that would hold without testing what the user has asked for.

use raft_checker::check::{Options, Report, Verdict};
use raft_checker::control::Control;
use raft_checker::query::Kind::Invariant;
use raft_checker::query::Query;

use super::{ENGINES, check, config, options, with_query};

fn checked(file: &str) -> Report {
    check(&config(file), ENGINES[0])
}

fn joining(changes: u8, members: &str) -> String {
    format!(
        "servers = 2\nspares = 1\nbounds = {{ terms = 1, commands = 0, changes = {changes}, members = [{members}] }}"
    )
}

const VIA_LEARNER: &str = "{ voters = [1], learners = [2] }, { voters = [1, 2] }";

#[test]
fn an_action_that_never_takes_effect_makes_a_check_vacuous_with_the_reason() {
    for (file, reason) in [
        (&*joining(1, "{ voters = [1, 2] }"), "n2 must be a learner first"),
        (&joining(1, VIA_LEARNER), "(see `changes`)"),
        (&joining(1, "{ voters = [1] }"), "the members already"),
        ("servers = 2\nbounds = { terms = 1, transfers = 1 }", "(see `terms`)"),
        ("servers = 1\nbounds.transfers = 'any'", "another voter"),
    ] {
        for engine in ENGINES {
            let Report { summary: report, idle_actions, .. } = check(&config(file), engine);
            assert_eq!(report.verdict, Verdict::Vacuous, "{file} {engine:?}");
            assert!(idle_actions[0].contains(reason), "{idle_actions:?}");
        }
    }
}

#[test]
fn actions_that_take_effect_in_the_search_or_in_the_script_are_not_idle() {
    for file in [
        &*joining(2, VIA_LEARNER),
        "servers = 2\nbounds = { commands = 0, reads = 1, crashes = 'any', snapshots = 1, transfers = 1 }",
        "servers = 1\nscript = ['n1 election', 'n1 <- client: a', 'n1 <- client: read', 'n1 CRASH']\n\
         bounds = { terms = 1, reads = 1, crashes = 1 }",
    ] {
        assert_eq!(checked(file).summary.verdict, Verdict::Holds, "{file}");
    }
}

#[test]
fn the_counts_of_actions_add_up_to_the_local_transitions() {
    let asked = config("servers = 2\nbounds = { terms = 1, crashes = 1, in_flight = 2 }");
    let options = Options { counts_actions: true, ..options(ENGINES[1]) };
    let Report { summary: report, action_counts, .. } =
        raft_checker::check::check(&asked, &options, &Control::default()).unwrap();
    assert_eq!(action_counts.iter().map(|it| it.tried).sum::<u64>(), report.local_transitions);
    let effects = |kind| action_counts.iter().find(|it| it.action == kind).unwrap().took_effect;
    assert!(effects("crash") > 0 && effects("read") == 0);
}

#[test]
fn an_old_that_changes_nothing_is_refused() {
    let parse = |it| Query::parse(Invariant, &format!("forall server s, t: {it}"), 3);
    for text in [
        "old s is voter in t",
        "s voted for old t",
        "s match old t = 0",
        "s next old t = 1",
        "old s = t",
        "s != old t",
    ] {
        assert!(parse(text).unwrap_err().message.contains("changes nothing"), "{text}");
    }
    for text in
        ["s is voter in old t", "old s is voter", "old s voted for t", "old s match old t = 0"]
    {
        assert!(parse(text).is_ok(), "{text}");
    }
}

#[test]
fn a_variable_that_cannot_reach_a_value_gets_a_warning() {
    for (premise, is_warned) in [
        ("s next t = i", true),
        ("i = s last + 1", true),
        ("i <= s next t", true),
        ("i = 0", true),
        ("i < s next t", false),
        ("i + 1 = s next t", false),
        ("i = s last", false),
    ] {
        let text = format!("forall server s, t: forall index i: {premise} implies s term >= 0");
        let asked = with_query("servers = 2\nbounds.terms = 1", Invariant, &text);
        let notes = check(&asked, ENGINES[0]).queries.remove(0).notes;
        assert_eq!(notes.iter().any(|it| it.contains("`i` ranges only")), is_warned, "{premise}");
    }
}

#[test]
fn a_crash_gives_a_spare_no_quorum() {
    let file = "servers = 2\nspares = 1\nbounds = { terms = 1, commands = 0, crashes = 1 }";
    let asked = with_query(
        file,
        Invariant,
        "forall server s: (quorum v of s: v term >= 0) implies s is voter",
    );
    assert_eq!(check(&asked, ENGINES[0]).summary.verdict, Verdict::Holds);
}
