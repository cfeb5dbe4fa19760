//! The merged search misses no safety bug of the kill matrix.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_checker::check::Verdict;
use raft_checker::config::{BoundedConfig, Catalog, Strategy};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::runs::replay::Replay;
use raft_checker::search::merged::Detail;
use raft_view::properties::Property;

use super::{ONE_THREAD, checked, mutant, mutated_cluster, search};

const KILL_MATRIX: &str = include_str!("../../../../specs/kill-matrix.md");

pub(crate) const SMOKE: &str = "What the smoke tier kills";
pub(crate) const NIGHTLY: &str = "What needs the nightly tier";

/// The properties that run the cluster forward from a whole state, which a cell does not have.
const WITH_FUTURES: [Property; 5] = [
    Property::CanRecover,
    Property::RecoversOnAnyGraph,
    Property::Undisturbed,
    Property::NoCaptiveLeader,
    Property::TransferEnds,
];

/// Returns the cells of each row of a section of the kill matrix.
fn rows(section: &str) -> impl Iterator<Item = [&'static str; 9]> {
    let text = KILL_MATRIX.split("\n## ").find(|it| it.starts_with(section)).expect(section);
    text.lines().filter_map(|row| row.trim_matches('|').split('|').map(str::trim).collect_array())
}

fn first_word(cell: &str) -> &str {
    cell.split([' ', ',']).next().unwrap()
}

fn safety_property(name: &str) -> Option<Property> {
    Property::ALL.into_iter().find(|it| it.name() == name && !WITH_FUTURES.contains(it))
}

/// Returns the mutants of a section of the kill matrix that break a safety property, each with the configuration that
/// kills it.
pub(crate) fn safety_kills(section: &str) -> Vec<(Mutant, BoundedConfig)> {
    let catalog = Catalog::embedded().unwrap();
    let kill = |[id, _, _, name, .., over_any_network]: [&str; 9]| {
        safety_property(first_word(over_any_network))?;
        Some((mutant(first_word(id)), catalog.find(first_word(name)).unwrap()))
    };
    rows(section).filter_map(kill).collect()
}

/// Returns every safety property that a section of the kill matrix shows a mutant to break, and where.
pub(crate) fn safety_violations(section: &str) -> Vec<(Mutant, Property, BoundedConfig)> {
    let catalog = Catalog::embedded().unwrap();
    let mut all = Vec::new();
    for [id, _, first, name, .., named, over_any_network] in rows(section) {
        let first = first.split(", ").chain([first_word(over_any_network)]).map(|it| (it, name));
        for (property, name) in first.chain(named.split_once(": ")).unique() {
            all.extend(safety_property(property).map(|property| {
                (mutant(first_word(id)), property, catalog.find(first_word(name)).unwrap())
            }));
        }
    }
    all
}

#[test]
fn every_safety_mutant_of_the_default_configurations_raises_an_alarm() {
    let kills = safety_kills(SMOKE);
    assert!(kills.len() >= 70, "only {} rows of the kill matrix were understood", kills.len());
    let is_missed = |(mutant, config): &&(Mutant, BoundedConfig)| {
        search(&mutated_cluster(config, mutant), Detail::Disks, ONE_THREAD, None).findings.broken
            == 0
    };
    let missed = kills.iter().filter(is_missed).map(|(mutant, _)| &mutant.id).collect_vec();
    assert!(missed.is_empty(), "{missed:?}");
}

pub(crate) fn assert_violated_with_runs(kills: Vec<(Mutant, BoundedConfig)>, strategy: Strategy) {
    for (mutant, config) in kills {
        let mut options = super::over_any_network(strategy);
        options.skipped = WITH_FUTURES.into_iter().collect();
        options.mutant = Some(Arc::new(mutant.clone()));
        let (checked, id) = (checked(&config, &options), &mutant.id);
        assert!(checked.merged.is_some(), "{id} got the exact search");
        assert_eq!(checked.summary.verdict, Verdict::Violated, "{id}");
        let trace = checked.summary.violation.expect(id).trace;
        let replay = Replay::run_of_mutant(&mutant, &trace.settings, &trace.actions).expect(id);
        let is_unsafe = |property: Property| !WITH_FUTURES.contains(&property);
        assert!(replay.steps.iter().any(|it| it.broken.iter().any(is_unsafe)), "{id}");
    }
}

#[test]
#[ignore = "nightly: a whole check of each mutant"]
fn every_safety_mutant_of_the_default_configurations_is_violated_with_a_run_that_replays() {
    assert_violated_with_runs(safety_kills(SMOKE), Strategy::Merged);
}

#[test]
#[ignore = "merge: a whole check of each mutant"]
fn every_safety_mutant_of_the_nightly_configurations_is_violated_with_a_run_that_replays() {
    let mut kills = safety_kills(NIGHTLY);
    assert!(kills.len() >= 30, "only {} rows of the kill matrix were understood", kills.len());
    // A few of the others need minutes.
    kills.truncate(raft_testing::by_tier([8, 8, usize::MAX]));
    assert_violated_with_runs(kills, Strategy::Merged);
}
