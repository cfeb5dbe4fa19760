//! The check that goes on after an auxiliary invariant, and the properties that its trace leaves out.

use std::sync::Arc;

use raft_checker::check::{Options, Report, check};
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::control::Control;
use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::runs::replay::Replay;
use raft_view::properties::Property;
use raft_view::verdict::Verdict;

/// Its servers vote twice in a term.
fn mutant() -> Mutant {
    mutants::all().into_iter().find(|it| it.id == "EL-02").unwrap()
}

fn check_and_go_on(config: &BoundedConfig) -> Report {
    let options = Options { mutant: Some(Arc::new(mutant())), ..Options::default() };
    let mut report = check(config, &options, &Control::default()).unwrap();
    assert!(report.violates_only_auxiliary());
    let second = check(&config.without_auxiliary(), &options, &Control::default()).unwrap();
    report.add_second_check(second, &mutant());
    report
}

fn election() -> BoundedConfig {
    Catalog::embedded().unwrap().find("election-3").unwrap()
}

#[test]
fn a_run_that_breaks_figure_3_replaces_that_of_the_auxiliary_invariant() {
    assert_eq!(check_and_go_on(&election()).summary.property, Some(Property::ElectionSafety));
}

#[test]
fn the_replay_of_that_run_passes_the_auxiliary_invariant() {
    let trace = check_and_go_on(&election()).summary.violation.unwrap().trace;
    let replay = Replay::run_of_mutant(&mutant(), &trace.settings, &trace.actions).unwrap();
    assert!(replay.violation().unwrap().1.contains(Property::ElectionSafety));
}

#[test]
fn an_auxiliary_invariant_without_harm_stays_violated() {
    // With two servers, an election needs both votes, and the second leader would need a vote of the first.
    let mut config = election();
    (config.settings.servers, config.bounds.max_term) = (2, 1);
    config.bounds.crashes = 0;
    let report = check_and_go_on(&config);
    assert_eq!(report.summary.verdict, Verdict::Violated);
    assert!(report.without_auxiliary.is_some());
}
