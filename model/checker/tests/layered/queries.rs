//! Random invariants, action properties and reachability queries get the exact search's verdict.

use fastrand::Rng;
use raft_checker::check::{Report, Verdict};
use raft_checker::config::Strategy;
use raft_checker::query::Kind;
use raft_checker::runs::replay::Replay;
use raft_core::Paper;
use raft_testing::by_tier;

use super::of_raft_core;
use crate::checks::{checked, tiny};
use crate::invariants::random::predicate_texts;
use crate::invariants::with_query;

/// Situations that occur in every configuration here, but not in its initial state.
const COMMON: [&str; 8] = [
    "n1 leads",
    "n2 campaigns",
    "n2 voted for n1",
    "n2 commit = 1",
    "n1 applied > n2 applied",
    "n1 match n2 = 1",
    "n1 next n2 = 2",
    "n1 leads and n1 match n2 < n2 disk last",
];

/// Returns queries of all kinds. `situations` are like [`COMMON`], but need the features of this configuration.
fn queries(file: &str, situations: &[&str]) -> Vec<(Kind, String)> {
    let seed = raft_testing::seed() + file.bytes().map(u64::from).sum::<u64>();
    let (mut of_states, mut of_steps) =
        (predicate_texts(file, 0.0, seed), predicate_texts(file, 0.5, seed + 1));
    let (mut rng, all) = (Rng::with_seed(seed), [&COMMON[..], situations].concat());
    let mut situation = || all[rng.usize(..all.len())];
    // Each of these reads few parts of a server, so no other atom makes up for a part that the projection lacks.
    let mut queries: Vec<_> =
        situations.iter().map(|it| (Kind::Invariant, format!("not ({it})"))).collect();
    for _ in 0..by_tier([1, 2, 60]) {
        let mut predicate = || of_states.next().unwrap();
        queries.extend([
            (Kind::Invariant, predicate()),
            (Kind::Invariant, of_steps.next().unwrap()),
            (Kind::Invariant, format!("(not ({})) implies ({})", predicate(), predicate())),
            (Kind::Invariant, format!("({}) implies ({})", situation(), predicate())),
            (Kind::Invariant, format!("not (({}) and ({}))", situation(), situation())),
            (Kind::Reachable, format!("({}) and not ({})", situation(), predicate())),
        ]);
    }
    queries
}

fn assert_same_verdict(found: &Report, exact: &Report, about: &str) {
    let verdicts =
        |it: &Report| (it.summary.verdict, it.queries[0].verdict, it.queries[0].run.is_some());
    assert_eq!(verdicts(found), verdicts(exact), "{about}");
    if let Some(run) = &found.queries[0].run {
        assert!(Replay::run(&run.settings, &run.actions).is_ok(), "{about}");
        assert!(found.queries[0].query.first_evidence(run, &Paper).is_some(), "{about}");
    }
}

fn compare(file: &str, situations: &[&str]) {
    let (queries, mut by_cells) = (queries(file, situations), 0);
    for (kind, text) in &queries {
        let (config, about) = (with_query(file, *kind, text), format!("{kind:?} `{text}`"));
        let [exact, layered, automatic] = [Strategy::Exact, Strategy::Layered, Strategy::Automatic]
            .map(|it| checked(&config, &tiny(it)));
        assert_same_verdict(&layered, &exact, &about);
        assert_same_verdict(&automatic, &exact, &about);
        // Random runs and the exact search can both find a violation that the cells have missed.
        if exact.summary.verdict == Verdict::Violated && config.obstacle_to_layers().is_none() {
            assert!(of_raft_core(&config).alarm.is_some(), "no alarm for {about}");
        }
        by_cells += usize::from(layered.strategy == Strategy::Layered);
    }
    assert!(2 * by_cells >= queries.len(), "cells decide {by_cells} of {}", queries.len());
}

#[test]
fn a_false_action_property_raises_an_alarm_at_a_step_within_a_cell_or_out_of_it() {
    for text in ["old n2 commit = n2 commit", "old n1 term = n1 term"] {
        let file = "servers = 2\nbounds = { terms = 1, commands = 0 }";
        assert!(of_raft_core(&with_query(file, Kind::Invariant, text)).alarm.is_some(), "{text}");
    }
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_in_two_terms() {
    compare("servers = 2\nbounds = { terms = 2, commands = 0 }", &COMMON);
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_with_a_queued_disk_and_a_crash() {
    let file = "servers = 2\ndisk = 'queued'\nbounds = { terms = 1, commands = 0, crashes = 1 }";
    compare(file, &["n2 writes > 0", "n2 is down", "n1 disk last < n1 last"]);
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_with_snapshots_and_a_slow_state_machine() {
    let file =
        "servers = 2\napply = 'separate'\nbounds = { terms = 1, commands = 0, snapshots = 1 }";
    compare(
        file,
        &["n2 snapshot = 1", "n2 disk snapshot = 1", "n1 is storing", "n2 applied < n2 commit"],
    );
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_with_a_membership_change() {
    let file = "servers = 2\nbounds = { terms = 1, commands = 0, members = [{ voters = [1], learners = [2] }] }";
    compare(
        file,
        &["n2 is joint", "n2 is learner in n1", "n2 last > 0 and (quorum v of n2: v = n1)"],
    );
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_with_a_read_and_pre_vote() {
    let file =
        "servers = 2\nstability.pre_vote = true\nbounds = { terms = 1, commands = 0, reads = 1 }";
    compare(file, &["read served", "n1 is precandidate"]);
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_with_three_servers() {
    compare("servers = 3\nbounds = { terms = 1, commands = 0 }", &["n3 commit > n2 last"]);
}

#[test]
#[ignore = "merge: random queries on every engine"]
fn verdicts_agree_with_a_command_and_any_number_of_crashes() {
    let file = "servers = 2\nbounds = { terms = 2, commands = 1, crashes = 'any' }";
    compare(
        file,
        &["n1 is down", "n2 commit > n1 commit and n1 leads", "n1 next n2 > n2 last + 1"],
    );
}
