//! The rule for passing.

use raft_view::checklist::{Case, Checklist, Skip};
use raft_view::exit_code::Exit;

fn exit_beside_a_pass(skip: Skip) -> Exit {
    Checklist::from_iter([Case::of_work("a", None, true), Case::skipped("b", skip, "")]).exit()
}

#[test]
fn only_work_that_nobody_requested_may_be_skipped() {
    assert_eq!(exit_beside_a_pass(Skip::NotRequested), Exit::Fine);
    assert_eq!(exit_beside_a_pass(Skip::NothingToCheck), Exit::Vacuous);
    assert_eq!(exit_beside_a_pass(Skip::Unfinished), Exit::Incomplete);
    assert_eq!(exit_beside_a_pass(Skip::Failed), Exit::Incomplete);
}

#[test]
fn a_checklist_that_has_skipped_everything_does_not_pass() {
    let all = Checklist::from_iter([Case::skipped("a", Skip::NotRequested, "")]);
    assert_eq!(all.exit(), Exit::Vacuous);
}

#[test]
fn a_failure_counts_although_the_work_was_stopped() {
    assert_eq!(Case::of_work("a", Some(Exit::Violated), false).exit(), Exit::Violated);
}
