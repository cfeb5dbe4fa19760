//! Random configurations, with and without a mutant.

use std::fmt;
use std::sync::Arc;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::config::{BoundedConfig, Network, Strategy};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::query::{Kind, Query};
use raft_core::Paper;
use raft_testing::by_tier;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;

use crate::checks::mutant;
use crate::invariants::{config, strategies};
use crate::samples::{FEATURES, Feature, draw, file};

/// Servers, terms and commands. Each cluster is large in another direction.
const LARGE: [[&str; 3]; 6] = [
    ["3", "2", "2"],
    ["3", "3", "0"],
    ["2", "2", "3"],
    ["4", "2", "0"],
    ["5", "2", "0"],
    ["7", "2", "0"],
];

/// These take seconds for each search.
const LARGER: [[&str; 3]; 6] = [
    ["4", "2", "2"],
    ["3", "3", "2"],
    ["3", "2", "3"],
    ["5", "3", "0"],
    ["5", "2", "1"],
    ["6", "2", "0"],
];

pub(super) struct Case {
    pub(super) config: BoundedConfig,
    pub(super) mutant: Option<Mutant>,
    /// The properties that are left out without a trace in the configuration, as `--mutant` does.
    pub(super) skipped: PropertySet,
    pub(super) symmetry: bool,
    /// Whether a search is asked. The others would take too long.
    pub(super) asks: fn(Strategy) -> bool,
}

impl Case {
    fn of(file: &str) -> Case {
        let (config, skipped) = (config(file), PropertySet::default());
        Case { config, mutant: None, skipped, symmetry: true, asks: |it| it == Strategy::Layered }
    }

    pub(super) fn small(feature: Feature, rng: &mut Rng) -> Case {
        let mut case =
            Case { symmetry: rng.u8(..4) > 0, asks: |_| true, ..Case::of(&draw(feature, rng)) };
        // A run over a bounded network is a run over any network too, so every search can be asked about it.
        case.config.network = if rng.bool() { Network::Any } else { Network::Bounded };
        case.config.script.extend((rng.u8(..4) == 0).then(|| "n1 election timeout".to_owned()));
        case
    }

    /// Returns each large cluster as it is. Some also come with a random feature, and at night all do.
    pub(super) fn large(rng: &mut Rng) -> Vec<Case> {
        let sizes = LARGE.iter().chain(by_tier([&[][..], &[][..], &LARGER]));
        let files = sizes.flat_map(|it| {
            let feature = (rng.u8(..by_tier([3, 3, 1])) == 0).then(|| any_feature(rng));
            [&[][..]].into_iter().chain(feature).map(|feature| sized(*it, feature))
        });
        files.map(|it| Case::of(&it)).collect()
    }

    /// Returns a cluster with a queued disk and some other feature, in which a crash can lose a term.
    pub(super) fn queued(rng: &mut Rng) -> Case {
        let sizes = [["2", "3", "0"], ["2", "2", "1"], ["3", "2", "0"], ["3", "2", "1"]];
        let size = sizes[rng.usize(..by_tier([3, 3, 4]))];
        let bound = [("bounds.pending_writes", "2")].into_iter().filter(|_| rng.bool());
        let disk = bound.chain([("disk", "'queued'"), ("bounds.crashes", "'any'")]).collect_vec();
        Case::of(&sized(size, &[any_feature(rng), &disk].concat()))
    }

    pub(super) fn of_mutant(mutant: Mutant, rng: &mut Rng) -> Case {
        let feature = if rng.u8(..by_tier([4, 4, 2])) == 0 { any_feature(rng) } else { &[] };
        let commands = by_tier(["0", "0", ["0", "1"][rng.usize(..2)]]);
        let case = Case::of(&sized(["3", "2", commands], feature));
        Case { mutant: Some(mutant), ..case }
    }

    /// Returns clusters whose runs have every situation that a query can name.
    pub(super) fn with_every_feature() -> [Case; 2] {
        let all = "disk = 'queued'\napply = 'separate'\nstability.pre_vote = true\n[bounds]\n\
                   crashes = 1\nsnapshots = 1\nmembers = [{ voters = [1, 2], learners = [3] }]";
        let reads = Case::of("bounds = { commands = 0, reads = 2 }");
        [Case::of(all), Case { mutant: Some(mutant("RD-01")), ..reads }]
    }

    /// Lets the searches go on beyond violations: of these properties by `except`, or of all.
    pub(super) fn leave_out(&mut self, broken: PropertySet, rng: &mut Rng) {
        if rng.bool() {
            self.config.settings.except = broken;
        } else {
            self.skipped = PropertySet::all();
        }
    }

    pub(super) fn protocol(&self) -> SharedProtocol {
        self.mutant.clone().map_or(Arc::new(Paper), |it| Arc::new(it))
    }

    /// Returns the searches that must cover the runs of this case.
    pub(super) fn strategies(&self) -> impl Iterator<Item = Strategy> {
        strategies()
            .filter(|it| it.suits(Network::Any) || self.config.network == Network::Bounded)
            .filter(|it| (self.asks)(*it))
            .filter(|it| *it == Strategy::Layered || !self.config.needs_layers())
    }

    /// Returns the query that asks for a predicate, or the invariant that forbids it.
    pub(super) fn query(&self, kind: Kind, predicate: &str) -> Query {
        let word = if kind == Kind::Invariant { "never" } else { "can" };
        Query::parse(kind, &format!("{word} {predicate}"), self.config.settings.servers)
            .unwrap_or_else(|error| panic!("{predicate}: {error:?}"))
    }
}

/// Returns a feature that leaves the size of the cluster alone.
fn any_feature(rng: &mut Rng) -> Feature {
    let keeps_size = |it: &Feature| it.iter().all(|(key, _)| *key != "servers");
    let transfers: Feature = &[("bounds.transfers", "1")];
    let all: Vec<_> = FEATURES.into_iter().filter(keeps_size).chain([transfers]).collect();
    all[rng.usize(..all.len())]
}

fn sized([servers, terms, commands]: [&str; 3], feature: &[(&str, &str)]) -> String {
    let size = [("servers", servers), ("bounds.terms", terms), ("bounds.commands", commands)];
    file(&feature.iter().copied().chain(size).collect())
}

impl fmt::Display for Case {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Case { config, mutant, skipped, symmetry, .. } = self;
        let (mutant, skips_all) = (mutant.as_ref().map(|it| &it.id), !skipped.is_empty());
        writeln!(out, "mutant: {mutant:?}, skips all: {skips_all}, symmetry: {symmetry}")?;
        out.write_str(&config.to_toml())
    }
}
