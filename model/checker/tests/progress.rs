//! A cluster that stops making progress is refuted, with what waits and the steps that repeat.

use itertools::Itertools as _;
use raft_checker::bounded_network::level_bfs::{self, Goal};
use raft_checker::config::Catalog;
use raft_checker::control::Control;
use raft_checker::evidence::mutants;
use raft_checker::evidence::mutants::trial::Trial;
use raft_checker::fair_runs::Fairness;
use raft_checker::runs::explanation::explain_clauses;
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::Replay;
use raft_checker::search::bounded_cluster::bounded_model;
use raft_core::{NodeId, Paper, Rule, step};
use raft_view::properties::Property;
use raft_view::protocol::Protocol;
use raft_view::table::table;

use crate::variants::{Answer, Changed, step_down_after_timeout_now, steps_down_at_timeout_now};

/// Returns the explanation of the first counterexample to a mutant, with its lasso if it has one.
fn explanation(id: &str) -> String {
    let mutant = mutants::all().into_iter().find(|it| it.id == id).expect(id);
    let (config, mut trial) =
        (Catalog::embedded().unwrap().find(mutant.configs[0]).unwrap(), Trial::new(&mutant));
    trial.go_on(&mutant, &[config], 1, &Control::default());
    let trace = trial.killed.expect(id).trace;
    let replay = Replay::run_of_mutant(&mutant, &trace.settings, &trace.actions).unwrap();
    let lasso =
        replay.stuck.as_ref().and_then(|_| Lasso::find(&trace, None, &mutant, Fairness::default()));
    let of_lasso = lasso.map(|it| table(it.run(&mutant), 200, false) + &it.explain(100));
    let text =
        explain_clauses(&replay, &trace.settings, &mutant, 100) + &of_lasso.unwrap_or_default();
    text.split_whitespace().join(" ")
}

#[track_caller]
fn assert_explains(id: &str, parts: &[&str]) {
    let text = explanation(id);
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} are not all in: {text}");
}

#[test]
fn a_timer_that_never_runs_out_is_shown_with_the_elections_that_repeat() {
    let parts = [
        "Waits for ever: the election of a leader.",
        "repeat for ever, with ever higher terms",
        "log start, resets timer",
    ];
    assert_explains("LV-01", &parts);
}

#[test]
fn a_read_that_hangs_is_named() {
    assert_explains(
        "LV-06",
        &["a new read at n1, which gets no reply", "repeats for ever", "n1 heartbeat"],
    );
}

#[test]
fn a_run_without_steps_has_an_explanation_too() {
    let mutant = mutants::all().into_iter().find(|it| it.id == "LV-05").unwrap();
    let settings = Catalog::embedded().unwrap().find("sole-voter-1").unwrap().settings;
    let text = explain_clauses(
        &Replay::run_of_mutant(&mutant, &settings, &[]).unwrap(),
        &settings,
        &mutant,
        100,
    );
    assert!(text.starts_with("X can-recover is violated in the initial state."), "{text}");
}

#[test]
fn a_learner_that_never_catches_up_is_named() {
    assert_explains("LV-10", &["n2, which does not catch up"]);
}

#[test]
fn a_violation_names_its_clause() {
    for (id, clause) in [
        ("P-13", "TimeoutNow goes to a server that is not the target, or whose log"),
        ("P-13b", "the leader's log grows while it hands over"),
        ("P-12", "Waits for ever: the leadership transfer to n"),
        ("LV-14", "the transfer goes on after its time is up"),
        ("P-06", "a PreVote changes the server that answers it"),
        ("P-02", "would still lead after two checks"),
        ("RD-20", "a read is served from a state that lacks a committed entry"),
        ("LA-03", "is neither on the disk nor being written"),
    ] {
        assert_explains(id, &[clause]);
    }
}

fn breaks_transfer_ends(protocol: impl Protocol + Send + Sync + 'static) -> bool {
    let model =
        bounded_model(&Catalog::embedded().unwrap().find("transfer-2").unwrap(), true, protocol);
    let goal = Goal::Breaks(Property::TransferEnds.bit());
    level_bfs::search(&model, goal, 1, &Control::default()).found_at.is_some()
}

#[test]
fn a_leader_may_step_down_once_it_has_sent_timeout_now() {
    assert!(!breaks_transfer_ends(Changed(steps_down_at_timeout_now)));
}

#[test]
fn stepping_down_does_not_excuse_timeout_now_to_a_server_that_lags() {
    assert!(breaks_transfer_ends(Changed(|node, input, effects| {
        step(&Answer(Rule::TransferWhenCaughtUp, true), node, input, effects);
        step_down_after_timeout_now(node, effects);
    })));
}

#[test]
fn a_leader_that_becomes_a_learner_does_not_keep_the_voter_from_leading() {
    let mut config = Catalog::embedded().unwrap().find("recover-removal-2").unwrap();
    config.bounds.members[0].learners.insert(NodeId(1));
    config.bounds.max_term = 1;
    let outcome = level_bfs::search(
        &bounded_model(&config, true, Paper),
        Goal::Violation,
        1,
        &Control::default(),
    );
    assert!(outcome.complete && outcome.found_at.is_none());
}
