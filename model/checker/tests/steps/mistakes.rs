//! Bugs break the obligation that they are about. `raftcheck mutants --steps` tries all mutants.

use itertools::Itertools as _;
use raft_checker::evidence::mutants::{self, Mutant};
use raft_steps::{Failure, Scale, Watch, enumerate, slices};
use raft_view::obligations::Obligation;

use super::slice;

pub(super) fn mutant(id: &str) -> Mutant {
    mutants::all().into_iter().find(|it| it.id == id).expect(id)
}

pub(super) fn failure(mutant: &Mutant, name: &str, threads: usize) -> Failure {
    enumerate(&slice(name, Scale::DEFAULT), mutant, threads, &Watch::default())
        .failure
        .expect(&mutant.id)
}

#[test]
fn a_bug_breaks_the_obligation_that_it_is_about() {
    for (id, slice, obligation) in [
        ("EL-02", "votes", Obligation::OneVotePerTerm),
        ("EL-06", "votes", Obligation::VoteNeedsUpToDateLog),
        ("EL-08b", "elections", Obligation::MajorityElects),
        ("CO-01", "commits", Obligation::CommitInOwnTerm),
        ("RE-09", "commits", Obligation::MajorityCommits),
        ("PE-13", "overwrites", Obligation::PromiseWaitsForDisk),
        ("RD-11", "reads", Obligation::ReadWaitsForMajority),
        ("R-03", "changes", Obligation::ChangeAfterCommit),
    ] {
        assert_eq!(failure(&mutant(id), slice, 1).fault.name(), obligation.name(), "{id}");
    }
}

#[test]
fn a_broken_obligation_is_shown_rather_than_an_earlier_state_that_is_not_well_formed() {
    assert_eq!(failure(&mutant("RE-01"), "roles", 1).fault.name(), "follower-keeps-what-agrees");
}

#[test]
fn a_state_that_is_not_well_formed_is_shown_rather_than_an_earlier_moved_step() {
    assert_eq!(failure(&mutant("AT-11"), "roles", 2).fault.name(), "well-formed");
}

#[test]
fn the_wrong_step_does_not_depend_on_the_threads() {
    let mutant = mutant("EL-06");
    assert!([1, 2, 5].map(|threads| failure(&mutant, "votes", threads).case).iter().all_equal());
}

#[test]
fn the_pages_have_every_obligation_and_every_slice() {
    let words = |page: &str| page.split_whitespace().join(" ");
    let page = words(include_str!("../../../../specs/obligations.md"));
    for it in Obligation::ALL {
        let row = format!("| `{}` | {} | {} |", it.name(), it.sentence(), it.source());
        assert!(page.contains(&row), "specs/obligations.md should have: {row}");
    }
    let page = words(include_str!("../../../../specs/slices.md"));
    for slice in slices(Scale::DEFAULT) {
        let raft_steps::Size { servers, entries, terms, .. } = slice.size;
        let row =
            format!("| `{}` | {} | {servers} | {entries} | {terms} |", slice.name, slice.about);
        assert!(page.contains(&row), "specs/slices.md should have: {row}");
    }
}
