//! Random small configurations with all features.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, Hash};

use fastrand::Rng;
use itertools::Itertools as _;
use rustc_hash::FxBuildHasher;

/// Keys of a configuration file, with their values.
pub(crate) type Feature = &'static [(&'static str, &'static str)];

pub(crate) const FEATURES: [Feature; 17] = [
    &[("servers", "3")],
    &[("servers", "4"), ("bounds.terms", "1"), ("bounds.commands", "0")],
    &[("bounds.terms", "3"), ("bounds.commands", "0"), ("servers", "2")],
    &[("bounds.reads", "1")],
    &[("bounds.crashes", "1")],
    &[("bounds.crashes", "'any'")],
    &[("bounds.snapshots", "1")],
    &[("bounds.snapshots", "'any'")],
    &[("bounds.transfers", "1"), ("bounds.terms", "2"), ("servers", "2")],
    &[("bounds.members", "[{ voters = [2] }]")],
    &[("bounds.members", "[{ voters = [1], learners = [2] }]")],
    &[
        ("servers", "2"),
        ("spares", "1"),
        ("bounds.changes", "2"),
        ("bounds.members", "[{ voters = [1], learners = [2] }, { voters = [1, 2] }]"),
    ],
    &[("disk", "'queued'")],
    &[("apply", "'separate'")],
    &[("stability.pre_vote", "true")],
    &[("stability.check_quorum", "true")],
    &[("batch", "2"), ("bounds.commands", "1")],
];

/// Returns the file of a configuration with this feature, and up to two others.
pub(crate) fn draw(feature: Feature, rng: &mut Rng) -> String {
    let mut keys = BTreeMap::from([
        ("servers", ["2", "2", "3"][rng.usize(..3)]),
        ("bounds.terms", ["1", "2"][rng.usize(..2)]),
        ("bounds.commands", ["0", "1"][rng.usize(..2)]),
    ]);
    for _ in 0..rng.usize(..3) {
        keys.extend(FEATURES[rng.usize(..FEATURES.len())].iter().copied());
    }
    keys.extend(feature.iter().copied());
    file(&keys)
}

pub(crate) fn file(keys: &BTreeMap<&str, &str>) -> String {
    keys.iter().map(|(key, value)| format!("{key} = {value}")).join("\n")
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    FxBuildHasher.hash_one(value)
}
