//! The kept states are the same for any number of threads, and their counts are those of the baseline.

use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::evidence::baseline::{Baseline, Entry};
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::over_any_network;
use raft_core::Paper;
use raft_explore::any_network::{Kept, Options, Order};
use raft_explore::control::Control;
use raft_testing::{by_tier, repository};
use raft_view::verdict::Network;

/// Returns the kept states, in numbers, and the number of local transitions.
fn explored(config: &BoundedConfig, threads: usize, order: Order) -> (Kept, u64) {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, Paper);
    let options = Options { threads, order, ..Options::default() };
    let outcome = over_any_network(cluster, options, &Control::default()).outcome;
    assert!(outcome.complete && outcome.findings.broken == 0);
    // Otherwise `raftcheck` explores the configuration a second time, without removing messages.
    assert!(outcome.removals_hold, "{}", config.name);
    (outcome.kept, outcome.local_transitions)
}

#[test]
fn small_configurations_keep_as_many_states_as_in_the_baseline() {
    let (catalog, baseline) =
        (Catalog::embedded().unwrap(), Baseline::read(&repository("specs/baseline.toml")).unwrap());
    // The gate compares the larger ones.
    let is_small = |it: &&Entry| {
        it.network == Network::Any && it.counts["states"] < by_tier([3_000, 3_000, 30_000])
    };
    let small: Vec<&Entry> = baseline.entries().iter().filter(is_small).collect();
    assert!(!small.is_empty());
    for Entry { name, counts, .. } in small {
        let (kept, _) = explored(&catalog.find(name).expect("it is there"), 2, Order::Progress);
        let accepted = ["tuples", "states", "unfolded"].map(|it| counts[it]);
        assert_eq!([kept.tuples, kept.states, kept.unfolded], accepted, "{name}");
    }
}

#[test]
fn neither_the_number_of_threads_nor_the_order_changes_anything() {
    let catalog = Catalog::embedded().expect("they are valid");
    for name in by_tier([
        vec!["election-2"],
        vec!["election-2"],
        vec!["election-3", "persistence-2", "snapshot-2"],
    ]) {
        let config = catalog.find(name).expect("it is there");
        let one = explored(&config, 1, Order::Progress);
        assert_eq!(explored(&config, 4, Order::Breadth), one, "{name}");
    }
}
