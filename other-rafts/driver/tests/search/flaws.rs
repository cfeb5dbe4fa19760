//! Each flaw of a Raft or of its driver gets its own answer.

use raft_driver::{
    Action, Bounds, Input, Obstacle, Property, PropertySet, Recovery, ReplayError, Report, Run,
    Verdict, check, replay,
};

use crate::election::{Flaw, bounds};

fn obstacle(flaw: Flaw) -> Obstacle {
    let report = check(&flaw, &bounds());
    assert_eq!(report.summary.verdict, Verdict::Incomplete, "{report}");
    report.obstacle.expect("something stands in the way")
}

fn growing_field(flaw: Flaw) -> String {
    match obstacle(flaw) {
        Obstacle::Grows(growth) => growth.field,
        other => panic!("{other}"),
    }
}

fn actions(run: &Run) -> Vec<Action> {
    run.steps.iter().map(|step| step.action.clone()).collect()
}

/// Returns the run that breaks the property, after it has replayed.
fn run_to(property: Property, flaw: Flaw, bounds: &Bounds) -> Run {
    let report = check(&flaw, bounds);
    assert_eq!(report.summary.property, Some(property), "{report}");
    let run =
        replay(&flaw, bounds, PropertySet::default(), &actions(&report.run.unwrap())).unwrap();
    assert_eq!(run.broken().next(), Some(property));
    run
}

fn holds(flaw: Flaw, bounds: &Bounds) -> Report {
    let report = check(&flaw, bounds);
    assert!(report.holds(), "{report}");
    report
}

#[test]
fn a_correct_election_holds_for_every_number_of_servers() {
    for servers in 1..=4 {
        holds(Flaw::None, &Bounds { servers, terms: 1, ..bounds() });
    }
}

#[test]
fn only_properties_with_a_witness_count_as_tested() {
    let tested = holds(Flaw::None, &bounds()).summary.properties_tested;
    assert_eq!(
        tested,
        [Property::ElectionSafety, Property::Monotonic, Property::VoteOnce, Property::NobodyHalts]
    );
}

#[test]
fn a_view_without_the_votes_is_refused_with_both_paths() {
    let Obstacle::Forgotten(forgotten) = obstacle(Flaw::ViewWithoutVotes) else { panic!() };
    assert!(forgotten.advice.contains("votes"), "{forgotten:?}");
    assert_eq!(forgotten.differences[0].field, "role");
    assert_ne!(forgotten.paths[0], forgotten.paths[1]);
}

#[test]
fn a_disk_that_hides_a_lost_vote_is_refused() {
    let Obstacle::Forgotten(forgotten) = obstacle(Flaw::DiskWithoutVote) else { panic!() };
    assert!(forgotten.advice.contains("`disk`"), "{forgotten:?}");
}

#[test]
fn a_counter_in_the_view_is_named() {
    assert_eq!(growing_field(Flaw::CountsHeartbeats), "counter");
}

#[test]
fn a_counter_that_needs_two_inputs_to_grow_is_named() {
    assert_eq!(growing_field(Flaw::CountsRounds), "counter");
}

#[test]
fn a_log_that_grows_without_proposals_is_named() {
    assert_eq!(growing_field(Flaw::LogGrows), "log");
}

#[test]
fn a_clock_in_the_view_is_named_with_a_request_from_the_start() {
    let Obstacle::Driver(error) = obstacle(Flaw::ClockInView) else { panic!() };
    assert!(
        error.problem.contains("not deterministic") && error.problem.contains("`since`"),
        "{error}"
    );
    assert!(error.request.unwrap().starts_with("{\"start\""));
}

#[test]
fn a_server_that_does_not_exist_is_refused() {
    assert!(obstacle(Flaw::NamesServerZero).to_string().contains("`leader` names server 0"));
}

#[test]
fn a_bug_that_needs_one_particular_server_is_found() {
    run_to(Property::ElectionSafety, Flaw::ForgetsVoteForTwo, &bounds());
}

#[test]
fn two_leaders_are_shown_rather_than_a_panic_that_is_found_first() {
    run_to(Property::ElectionSafety, Flaw::SendsFirstAndPanics, &Bounds { terms: 1, ..bounds() });
}

#[test]
fn a_crash_between_two_writes_is_found_with_counted_and_uncounted_crashes() {
    for crashes in [1, raft_driver::ANY] {
        let run =
            run_to(Property::ElectionSafety, Flaw::RewritesVote, &Bounds { crashes, ..bounds() });
        assert!(
            run.steps.iter().any(|step| step.action.input == Input::Restart { writes: Some(1) })
        );
    }
}

#[test]
fn without_crashes_no_step_is_torn() {
    holds(Flaw::RewritesVote, &Bounds { crashes: 0, ..bounds() });
}

#[test]
fn a_vote_that_leaves_before_its_write_elects_two_leaders() {
    let run = run_to(Property::ElectionSafety, Flaw::SendsBeforeItStores, &bounds());
    assert_eq!(run.steps[run.contradicted.unwrap()].after.role, raft_driver::Role::Leader);
}

#[test]
fn a_quiet_step_that_changes_a_log_is_not_postponed() {
    run_to(
        Property::LogMatching,
        Flaw::DivergesQuietly,
        &Bounds { servers: 2, terms: 1, ..bounds() },
    );
}

#[test]
fn a_step_that_only_one_server_takes_differently_is_found() {
    for id in 1..=3 {
        run_to(
            Property::NobodyHalts,
            Flaw::PanicsAtHeartbeatOf(id),
            &Bounds { terms: 1, ..bounds() },
        );
    }
}

#[test]
fn a_request_whose_next_refusal_matters_is_not_dropped() {
    run_to(Property::NobodyHalts, Flaw::PanicsAtLaterRefusal, &Bounds { servers: 2, ..bounds() });
}

#[test]
fn a_message_that_matters_again_after_it_was_ignored_is_not_dropped() {
    let run = run_to(
        Property::NobodyHalts,
        Flaw::PanicsAtLateRefusal,
        &Bounds { servers: 2, ..bounds() },
    );
    assert!(run.steps.last().unwrap().detail.as_ref().unwrap().contains("a late refusal"));
}

#[test]
fn an_answer_arrives_only_while_its_call_is_open() {
    holds(Flaw::Calls, &bounds());
}

#[test]
fn calls_fail_only_if_the_bounds_say_so() {
    assert_eq!(run_to(Property::NobodyHalts, Flaw::PanicsAtFailedCall, &bounds()).steps.len(), 2);
    holds(Flaw::PanicsAtFailedCall, &Bounds { failing_calls: false, ..bounds() });
}

#[test]
fn crashes_that_the_driver_ignores_are_not_claimed() {
    let report = check(&Flaw::IgnoresRestarts, &Bounds { terms: 1, ..bounds() });
    assert_eq!(report.summary.verdict, Verdict::Vacuous, "{report}");
}

#[test]
fn a_leader_that_takes_no_command_does_not_recover() {
    let run = run_to(
        Property::CanRecover,
        Flaw::None,
        &Bounds { recovery: Recovery::Sample, ..bounds() },
    );
    assert!(run.stuck.unwrap().reason.contains("accepts no command"));
}

#[test]
fn a_run_of_a_flawed_raft_is_not_possible_once_it_is_mended() {
    let run = run_to(Property::ElectionSafety, Flaw::SendsBeforeItStores, &bounds());
    let mended = replay(&Flaw::None, &bounds(), PropertySet::default(), &actions(&run));
    assert!(matches!(mended, Err(ReplayError::NotPossible { .. })), "{mended:?}");
}

#[test]
fn a_candidate_that_needs_two_timeouts_in_a_row_is_elected_in_a_recovery() {
    let bounds = Bounds { servers: 2, recovery: Recovery::All, ..bounds() };
    let candidates = [1, 2].map(|server| Action { server, input: Input::ElectionTimeout });
    let run = replay(&Flaw::DropsRequestAsCandidate, &bounds, PropertySet::default(), &candidates)
        .unwrap();
    assert!(run.stuck.unwrap().reason.contains("leads term"));
}

#[test]
fn a_message_that_the_network_repeats_is_pointed_out() {
    let bounds = Bounds { servers: 4, terms: 1, crashes: 0, ..bounds() };
    let run = run_to(Property::ElectionSafety, Flaw::CountsVoteAgain, &bounds);
    assert!(run.to_string().contains("the network duplicates the message of step"), "{run}");
}
