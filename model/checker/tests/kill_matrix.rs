//! Reads the safety bugs of the kill matrix, for the tests of other files.

use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::evidence::mutants::Mutant;
use raft_view::properties::Property;

use crate::checks::mutant;

const KILL_MATRIX: &str = include_str!("../../../specs/kill-matrix.md");

pub(crate) const SMOKE: &str = "What the smoke tier kills";
pub(crate) const NIGHTLY: &str = "What needs the nightly tier";

/// The properties that run the cluster forward from a whole state, which a cell does not have.
pub(crate) const WITH_FUTURES: [Property; 5] = [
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
