//! Random small configurations with all features, and the states that the exact search reaches in them.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, Hash};
use std::sync::LazyLock;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::search::bounded_cluster::{BoundedCluster, ViewedServer};
use raft_checker::search::over_any_network;
use raft_explore::System as _;
use raft_explore::any_network::Options;
use raft_testing::by_tier;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::cluster;
use crate::invariants::config;

/// The number of configurations that are drawn for a feature, to find some that are small enough.
const MAX_DRAWS: usize = 40;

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

/// A state without its messages, as hashes.
pub(super) struct Tuple {
    /// The budgets and the history.
    pub(super) shared: u64,
    pub(super) servers: Vec<u64>,
}

/// The result of a complete exact search.
pub(super) struct Reached {
    /// Each tuple under all renamings.
    pub(super) orbits: Vec<Vec<Tuple>>,
    pub(super) witnessed: u64,
}

pub(super) struct Sample {
    pub(super) file: String,
    pub(super) config: BoundedConfig,
    pub(super) reached: Reached,
}

/// At least one configuration for each feature.
pub(super) static SAMPLES: LazyLock<Vec<Sample>> = LazyLock::new(|| {
    let mut rng = Rng::with_seed(raft_testing::seed());
    let (wanted, max_states) = by_tier([(1, 5_000), (1, 5_000), (10, 40_000)]);
    let of_feature = |feature: Feature| {
        let sample = |file: String| {
            let config = config(&file);
            Some(Sample { reached: Reached::of(cluster(&config), max_states)?, file, config })
        };
        let files = (0..MAX_DRAWS).map(|_| draw(feature, &mut rng)).unique();
        let samples = files.filter_map(sample).take(wanted).collect_vec();
        assert!(!samples.is_empty(), "no configuration with {feature:?} is small enough");
        samples
    };
    FEATURES.into_iter().flat_map(of_feature).collect()
});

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

impl Reached {
    /// Returns `None` if the search would expand more than `max_states`.
    pub(super) fn of(cluster: BoundedCluster, max_states: u64) -> Option<Reached> {
        let options = Options { max_expanded: max_states, ..Options::default() };
        let explored = over_any_network(cluster, options, &Control::default());
        let (outcome, system) = (&explored.outcome, explored.system());
        assert_eq!(outcome.findings.broken, 0, "{:?}", system.config());
        if !outcome.complete {
            return None;
        }
        let (renamings, mut renamed, mut orbits) =
            (system.renamings(), FxHashMap::default(), Vec::new());
        explored.for_each_tuple(|servers: Vec<&ViewedServer>, used, history| {
            let shared = hash((used, history));
            let empty = |_| Tuple { shared, servers: vec![0; servers.len()] };
            let mut orbit = (0..renamings.len()).map(empty).collect_vec();
            for (place, server) in servers.iter().copied().enumerate() {
                let hashes: &mut Vec<u64> = renamed.entry(hash(server)).or_insert_with(|| {
                    (0..renamings.len()).map(|it| hash(system.rename_server(it, server))).collect()
                });
                for (renaming, places) in renamings.iter().enumerate() {
                    orbit[renaming].servers[places[place]] = hashes[renaming];
                }
            }
            orbits.push(orbit);
        });
        Some(Reached { orbits, witnessed: outcome.findings.witnessed })
    }
}
