//! Messages that are removed because they make no difference make none: the same servers, budgets
//! and histories are reached without removing any.

use std::hash::BuildHasher;

use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::over_any_network;
use raft_core::Paper;
use raft_explore::Findings;
use raft_explore::any_network::Options;
use raft_explore::control::Control;
use raft_testing::by_tier;
use raft_view::verdict::Network;
use rustc_hash::{FxBuildHasher, FxHashSet};

/// Hashes of all tuples, each up to renaming, and the findings.
fn reached(config: &BoundedConfig, prune: bool) -> (FxHashSet<u64>, Findings, u64) {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, Paper);
    let options = Options { threads: 2, prune, ..Options::default() };
    let mut tuples = FxHashSet::default();
    let explored = over_any_network(cluster, options, &Control::default());
    explored.for_each_tuple(|servers, used, history| {
        tuples.insert(FxBuildHasher.hash_one((servers, used, history)));
    });
    let outcome = explored.outcome;
    assert!(outcome.complete && outcome.removals_hold);
    (tuples, outcome.findings, outcome.kept.states)
}

#[test]
#[ignore = "merge: searches without reductions"]
fn removing_messages_changes_nothing_but_the_number_of_states() {
    let catalog = Catalog::embedded().expect("they are valid");
    let small = raft_testing::by_tier([
        vec!["election-2"],
        vec!["any-graph-3", "election-2", "recover-2-snapshot"],
    ]);
    let large =
        ["election-3", "persistence-2", "pre-vote-3", "remove-voter-2", "snapshot-2", "transfer-2"];
    for name in small.into_iter().chain(by_tier([vec![], vec![], large.to_vec()])) {
        let config = catalog.find(name).expect("it is there");
        let (with, findings, fewer) = reached(&config, true);
        let (without, all_findings, more) = reached(&config, false);
        assert!(with == without, "{name}: {} and {}", with.len(), without.len());
        assert_eq!(findings, all_findings, "{name}");
        assert!(fewer < more, "{name}: {fewer} and {more}");
    }
}
