//! No alarm for a correct Raft of another style than raft-core, and no HOLDS for a stuck one.

use raft_driver::{
    Action, Bounds, Control, Input, Members, Obstacle, Options, Property, PropertySet, Recovery,
    ReplayError, Report, Verdict, check, check_with, replay,
};

use crate::single_server::{Distortion, Habit};

/// One term with a command, and no crash.
fn small(servers: u64) -> Bounds {
    Bounds { servers, terms: 1, crashes: 0, ..Bounds::default() }
}

/// Lets the operator ask for each set of voters.
fn changing(bounds: &Bounds, sets: &[&[u64]]) -> Bounds {
    let members = |voters: &&[u64]| Members { voters: voters.to_vec(), learners: Vec::new() };
    let changes = sets.len().try_into().unwrap();
    Bounds { changes, members: sets.iter().map(members).collect(), ..bounds.clone() }
}

#[track_caller]
fn holds(habit: Habit, bounds: &Bounds) -> Report {
    let report = check(&habit, bounds);
    assert!(report.holds(), "{habit:?}: {report}");
    report
}

/// Returns the report of a search for one property, in one line.
#[track_caller]
fn breaks(property: Property, habit: Habit, bounds: &Bounds) -> String {
    let except = PropertySet::all().without(PropertySet::from_iter([property]));
    let options = Options { except, threads: 1, ..Options::default() };
    let report = check_with(&habit, bounds, &options, &Control::default()).unwrap();
    assert_eq!(report.summary.property, Some(property), "{report}");
    report.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "nightly: a large search with changes of members"]
fn a_leader_that_removes_one_of_four_may_commit_by_two_of_three() {
    let bounds = Bounds { recovery: Recovery::Sample, ..small(4) };
    holds(Habit::None, &changing(&bounds, &[&[1, 2, 3]]));
}

#[test]
#[ignore = "nightly: a large search with changes of members"]
fn a_leader_that_adds_a_third_server_may_commit_without_the_second() {
    holds(Habit::None, &changing(&small(3), &[&[1, 2], &[1, 2, 3]]));
}

#[test]
#[ignore = "nightly: a large search with changes of members"]
fn the_former_voters_may_commit_a_change() {
    for says_so in [true, false] {
        holds(Habit::WhenCommitted { says_so }, &changing(&small(3), &[&[1, 2]]));
    }
}

#[test]
#[ignore = "nightly: a large search with changes of members"]
fn a_change_that_is_overwritten_breaks_nothing() {
    let bounds = Bounds { terms: 2, commands: 0, snapshots: 1, ..small(3) };
    holds(Habit::None, &changing(&bounds, &[&[1, 2]]));
}

#[test]
fn a_commit_by_half_of_the_voters_is_named_with_the_entry_and_the_members() {
    let text = breaks(Property::CommittedOnMajority, Habit::CommitsByHalf, &small(4));
    assert!(text.contains("The entry at index 1, of term 1, is committed"), "{text}");
    assert!(text.contains("The voters are n1, n2, n3, n4."), "{text}");
}

#[test]
fn a_commit_by_half_of_the_new_voters_is_found() {
    let bounds = changing(&Bounds { commands: 0, ..small(3) }, &[&[1, 2]]);
    let text = breaks(Property::CommittedOnMajority, Habit::CommitsByHalf, &bounds);
    assert!(text.contains("The voters are n1, n2."), "{text}");
}

#[test]
fn a_commit_that_a_majority_of_the_committed_voters_lacks_is_found() {
    let bounds = changing(&small(5), &[&[1, 2, 3]]);
    let text = breaks(Property::CommittedOnMajority, Habit::ChangesMany, &bounds);
    assert!(text.contains("The voters are n1, n2, n3, n4, n5."), "{text}");
}

#[test]
fn a_follower_that_never_answers_an_old_snapshot_stalls() {
    let bounds = Bounds { commands: 0, snapshots: 1, ..small(3) };
    breaks(Property::CanRecover, Habit::IgnoresOldSnapshot, &bounds);
}

#[test]
fn a_majority_has_to_recover_after_a_change_was_overwritten() {
    let bounds = changing(&Bounds { terms: 2, commands: 0, snapshots: 1, ..small(3) }, &[&[1, 2]]);
    let text = breaks(Property::CanRecover, Habit::SnapshotHasLatestMembers, &bounds);
    assert!(text.contains("and n3 up"), "{text}");
}

#[test]
fn members_that_no_view_shows_are_needed_for_a_recovery() {
    holds(Habit::HidesMembers, &changing(&Bounds { commands: 0, ..small(3) }, &[&[1, 2]]));
}

#[test]
fn the_verdict_says_if_recovery_was_tried_from_a_sample() {
    let claim = |recovery| holds(Habit::None, &Bounds { recovery, ..small(2) }).claim();
    assert!(claim(Recovery::Sample).contains("only from a sample"));
    assert!(!claim(Recovery::All).contains("sample"));
}

#[test]
fn a_next_index_may_fall_to_the_match_index() {
    holds(Habit::RepeatsMatch, &small(2));
}

#[test]
fn a_next_index_below_the_match_index_is_named() {
    let text =
        breaks(Property::Monotonic, Habit::BelievesLateRefusal, &Bounds { terms: 2, ..small(3) });
    assert!(text.contains(", below its match index"), "{text}");
}

#[test]
fn a_check_of_the_quorum_that_the_driver_ignores_is_vacuous() {
    let report = check(&Habit::None, &Bounds { check_quorum: true, ..small(2) });
    assert_eq!(report.summary.verdict, Verdict::Vacuous, "{report}");
    assert!(!report.claim().contains("leaders check"), "{report}");
}

#[test]
fn followers_that_notice_silence_are_not_taken_for_leaders_that_check() {
    let report = holds(Habit::StaysLoyal, &Bounds { check_quorum: true, ..small(2) });
    assert!(report.claim().contains("no leader checks its quorum"), "{report}");
}

#[test]
fn members_that_the_driver_ignores_are_not_claimed() {
    let bounds = Bounds { changes: 1, commands: 0, ..changing(&small(3), &[&[1, 2], &[1]]) };
    let report = check(&Habit::None, &bounds);
    assert_eq!(report.summary.verdict, Verdict::Vacuous, "{report}");
    assert!(report.notes[0].starts_with("No membership change to 1 has"), "{report}");
}

#[test]
fn a_view_that_is_not_well_formed_is_a_bug_in_its_driver() {
    for (distortion, cause) in [
        (Distortion::Placeholder, "placeholder at index 0"),
        (Distortion::NoOpAs(""), "index 1 has an empty `command`"),
        (Distortion::NoOpAs("None"), "\"None\", which was never proposed"),
        (Distortion::EmptyVoters, "an empty list of `voters`"),
        (Distortion::NoApplied, "`applied` is 0"),
    ] {
        let report = check(&Habit::Shows(distortion), &small(2));
        let Some(Obstacle::Driver(error)) = &report.obstacle else { panic!("{report}") };
        assert!(error.problem.contains(cause), "{error}");
    }
}

#[test]
fn a_first_entry_that_the_indexes_count_is_no_placeholder() {
    holds(Habit::Shows(Distortion::CountedFirstEntry), &small(2));
}

#[test]
fn a_run_that_is_too_long_is_refused_before_its_first_step() {
    // There is no such server, so the first step would be refused.
    let actions = vec![Action { server: 9, input: Input::ElectionTimeout }; 10_000];
    let refused = replay(&Habit::None, &small(2), PropertySet::default(), &actions);
    let Err(ReplayError::Bounds(reason)) = refused else { panic!("{refused:?}") };
    assert!(reason.contains("10000 steps, but at most 2000"), "{reason}");
}
