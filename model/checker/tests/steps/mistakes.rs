//! Bugs break the obligation that they are about. `raftcheck mutants --steps` tries all mutants.

use itertools::Itertools as _;
use raft_checker::config::Catalog;
use raft_checker::control::Control;
use raft_checker::evidence::damage::Harm;
use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::evidence::{damage, symptoms};
use raft_core::Rule;
use raft_steps::{Failure, Scale, Watch, enumerate, slices};
use raft_view::obligations::Obligation;
use raft_view::properties::Property;

use super::slice;
use crate::variants::{Answer, Changed};

fn mutant(id: &str) -> Mutant {
    mutants::all().into_iter().find(|it| it.id == id).expect(id)
}

fn failure(mutant: &Mutant, name: &str, threads: usize) -> Failure {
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
fn a_run_with_damage_has_the_wrong_step_before_its_end() {
    let mutant = mutant("EL-02");
    let config = Catalog::embedded().unwrap().find("election-3").unwrap();
    let control = Control::default();
    let search = damage::Search::new(Harm::Unsafe, &config, Some(&mutant), &control);
    let trace = raft_checker::check::trace(
        &config,
        search.over_any_network(50_000).expect("two leaders"),
        "",
    );
    let replay = damage::replay(Harm::Unsafe, &trace, Some(&mutant)).unwrap();
    let ((end, broken), (place, fault)) =
        (replay.violation().unwrap(), damage::faults(&trace, &mutant)[0]);
    assert_eq!(broken.iter().collect_vec(), [Property::ElectionSafety]);
    assert!(place < end && fault.name() == "one-vote-per-term");
}

#[test]
fn a_leader_that_steps_down_although_a_majority_answers_shows_a_symptom() {
    let resigns = Changed(|node, input, effects| {
        raft_core::step(&Answer(Rule::StepDownWithoutQuorum, true), node, input, effects);
    });
    let config = Catalog::embedded().unwrap().find("production-3").unwrap();
    let symptom = symptoms::search(&config, &resigns, 3000, &Control::default()).unwrap();
    assert!(symptom.description.starts_with("A needless step-down"), "{}", symptom.description);
}

#[test]
fn raft_core_shows_no_symptom() {
    for name in ["election-3", "production-3"] {
        let config = Catalog::embedded().unwrap().find(name).unwrap();
        assert!(
            symptoms::search(&config, &raft_core::Paper, 3000, &Control::default()).is_none(),
            "{name}"
        );
    }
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
