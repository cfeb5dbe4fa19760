//! Differential testing crosses every threshold that may be declared.

use raft_comparison::{Amount, Case, Part, Source};
use raft_core::{Entry, Payload, Role};
use raft_verify::thresholds::UNITS;

/// Returns how much a case has of a unit.
fn amount(case: &Case, unit: &str) -> u64 {
    let (log, term, node) = match case {
        Case::Step { node, .. } => (&node.log, node.current_term, Some(node)),
        Case::Restart { disk, .. } | Case::Write { disk, .. } => {
            (&disk.log, disk.current_term, None)
        }
    };
    let bytes = |entry: &Entry| {
        if let Payload::Command(it) = &entry.payload { it.as_slice().len() } else { 0 }
    };
    let count = match (unit, node) {
        ("number", _) => return term.0,
        ("entries", _) => log.entries().len(),
        ("bytes", _) => log.entries().iter().map(bytes).sum(),
        ("reads", Some(node)) => {
            if let Role::Leader(it) = &node.role {
                it.reads.len()
            } else {
                0
            }
        }
        ("writes", Some(node)) => node.disk.unsynced.len(),
        ("servers", Some(node)) => node.membership.voters.len(),
        ("reads" | "writes" | "servers", None) => 0,
        _ => panic!("there is no measure for {unit}"),
    };
    count as u64
}

/// Returns the units, with their values, that no case of the parts goes beyond.
fn not_crossed(
    parts: impl Iterator<Item = Part>,
    mut values: Vec<(&str, u64)>,
) -> Vec<(&str, u64)> {
    for part in parts {
        part.each_case(&mut |case| {
            values.retain(|(unit, value)| amount(case, unit) <= *value);
            !values.is_empty()
        });
    }
    values
}

#[test]
#[ignore = "merge: the whole sample of far states"]
fn the_sample_crosses_the_highest_value_of_every_unit() {
    let values = UNITS.iter().map(|it| (it.name, it.in_sample)).collect();
    assert_eq!(not_crossed(Source::Far.parts(Amount::Sample).into_iter(), values), []);
}

#[test]
#[ignore = "merge: states of production size"]
fn the_states_of_production_size_cross_twice_the_higher_values() {
    let higher = UNITS.iter().filter(|it| it.in_production > it.in_sample);
    let values = higher.map(|it| (it.name, 2 * it.in_production - 1)).collect();
    assert_eq!(not_crossed(Part::of_production_size(), values), []);
}
