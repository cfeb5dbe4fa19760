//! Which engine runs, and how a suspicion of the layered search becomes a verdict.

use raft_checker::check::{Options, Report, Verdict, check};
use raft_checker::config::Strategy;
use raft_checker::control::{Control, StopReason};
use raft_checker::query::Kind;
use raft_view::properties::Property;

use crate::checks::{checked, over_any_network, tiny};
use crate::invariants::{config, with_query};

const SMALL: &str = "servers = 2\nbounds = { terms = 2, commands = 0 }";

/// A cell with one crash has a state in which n1 is down, and a state in which n2 is down. No run has both.
const ONE_CRASH: &str = "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 1 }";
const BOTH_DOWN: &str = "n1 is down and n2 is down";

#[test]
fn a_small_search_stays_exact() {
    let asked = config(SMALL);
    let [exact, automatic] = [Strategy::Exact, Strategy::Automatic].map(|engine| {
        let options = over_any_network(engine);
        let Report { summary: report, cells, .. } = checked(&asked, &options);
        assert!(cells.is_none() && report.states_hash.is_some());
        (report.verdict, report.distinct_states, report.transitions, report.states_hash)
    });
    assert_eq!(automatic, exact);
}

#[test]
fn a_larger_search_switches_and_says_so() {
    let Report { summary: report, cells, .. } = checked(&config(SMALL), &tiny(Strategy::Automatic));
    let cells = cells.unwrap();
    assert_eq!((report.verdict, report.states_hash), (Verdict::Holds, None));
    assert_eq!((cells.switched_after, cells.counts_cells), (Some(10), true));
    assert!(cells.sentences()[0].contains("After 10 states"), "{:?}", cells.sentences());
}

#[test]
fn the_counts_after_a_switch_are_those_of_the_layered_search_alone() {
    let [automatic, layered] = [Strategy::Automatic, Strategy::Layered].map(|engine| {
        let report = checked(&config(SMALL), &tiny(engine)).summary;
        (report.distinct_states, report.transitions, report.local_transitions)
    });
    assert_eq!(automatic, layered);
}

#[test]
fn an_exact_search_that_finishes_after_a_false_alarm_gives_the_verdict() {
    let asked = with_query(ONE_CRASH, Kind::Invariant, &format!("not ({BOTH_DOWN})"));
    let options = Options { max_exact_states: 1000, ..tiny(Strategy::Layered) };
    let Report { summary: report, cells, .. } = checked(&asked, &options);
    assert!(report.verdict == Verdict::Holds && report.states_hash.is_some());
    assert!(cells.unwrap().suspicion.unwrap().contains(BOTH_DOWN));
}

#[test]
fn random_runs_refute_an_easy_invariant_before_any_cells_are_searched() {
    let file = "servers = 3\ndisk = 'queued'\nbounds = { terms = 3 }";
    let asked = with_query(file, Kind::Invariant, "not (n1 commit > 0)");
    let found = checked(&asked, &tiny(Strategy::Automatic));
    assert_eq!((found.summary.verdict, found.strategy), (Verdict::Violated, Strategy::Simulation));
    assert!(found.cells.is_none() && found.queries[0].run.is_some());
}

#[test]
fn a_script_that_ends_within_an_election_raises_no_alarm() {
    let script = "script = ['n1 election timeout', 'n3 election timeout', 'n2 <- n3 vote?']";
    let asked = config(&format!("{script}\nservers = 3\nbounds = {{ terms = 2, commands = 0 }}"));
    let found = checked(&asked, &Options { max_exact_states: 0, ..tiny(Strategy::Layered) });
    assert_eq!((found.summary.verdict, found.strategy), (Verdict::Holds, Strategy::Layered));
}

#[test]
fn a_situation_that_only_a_cell_has_is_no_witness() {
    for (kind, text) in [
        (Kind::Reachable, BOTH_DOWN.to_owned()),
        (Kind::Invariant, format!("{BOTH_DOWN} implies n1 commit <= n1 last")),
    ] {
        let found = checked(&with_query(ONE_CRASH, kind, &text), &tiny(Strategy::Layered));
        assert_eq!(
            [found.summary.verdict, found.queries[0].verdict],
            [Verdict::Vacuous; 2],
            "{text}"
        );
    }
}

#[test]
fn the_exact_search_decides_a_suspicion_that_no_random_run_confirms() {
    let asked = with_query(SMALL, Kind::Reachable, "n1 commit = 2");
    let mut options = tiny(Strategy::Layered);
    options.max_random_steps = 0;
    let found = checked(&asked, &options);
    assert!(found.cells.is_some() && found.strategy == Strategy::Exact);
    assert!(found.summary.verdict == Verdict::Holds && found.queries[0].run.is_some());
}

#[test]
fn an_idle_action_is_reported_as_by_the_exact_search() {
    for file in [
        "servers = 2\nbounds = { terms = 1, transfers = 1 }",
        "servers = 2\nspares = 1\nbounds = { terms = 1, commands = 0, members = [{ voters = [1, 2] }] }",
    ] {
        let [exact, layered] =
            [Strategy::Exact, Strategy::Layered].map(|it| checked(&config(file), &tiny(it)));
        assert_eq!(layered.summary.verdict, Verdict::Vacuous, "{file}");
        assert_eq!(layered.idle_actions, exact.idle_actions, "{file}");
    }
}

#[test]
fn the_properties_that_need_schedules_are_named_as_unchecked() {
    let asked = config(
        "servers = 2\nstability = { pre_vote = true, check_quorum = true }\n\
         bounds = { terms = 2, commands = 0, transfers = 1 }",
    );
    let Report { summary: report, cells, .. } = checked(&asked, &tiny(Strategy::Layered));
    let cells = cells.unwrap();
    assert_eq!((report.verdict, cells.unchecked.len()), (Verdict::Holds, 3));
    for property in [Property::Undisturbed, Property::NoCaptiveLeader, Property::TransferEnds] {
        assert!(cells.unchecked.contains(&property), "{property:?}");
        assert!(cells.sentences().concat().contains(property.name()), "{property:?}");
        assert!(!report.properties_tested.contains(&property), "{property:?}");
    }
}

#[test]
fn a_check_that_needs_whole_states_keeps_the_exact_engine() {
    for demand in [
        "recover = true",
        "liveness = ['eventually anybody leads']",
        "properties = ['undisturbed']\nstability.pre_vote = true",
    ] {
        let asked =
            config(&format!("servers = 2\n{demand}\nbounds = {{ terms = 1, commands = 0 }}"));
        for engine in [Strategy::Layered, Strategy::Automatic] {
            let Report { summary: report, cells, .. } = checked(&asked, &tiny(engine));
            assert!(cells.is_none() && report.states_hash.is_some(), "{demand} {engine:?}");
        }
    }
}

#[test]
fn a_stopped_search_is_incomplete() {
    let (asked, control) = (with_query(SMALL, Kind::Invariant, "n1 term <= 2"), Control::default());
    control.stop(StopReason::TimeLimit);
    for engine in [Strategy::Layered, Strategy::Automatic] {
        let found = check(&asked, &tiny(engine), &control).unwrap();
        assert_eq!([found.summary.verdict, found.queries[0].verdict], [Verdict::Incomplete; 2]);
        assert_eq!(found.summary.stop_reason(), Some(StopReason::TimeLimit));
    }
}
