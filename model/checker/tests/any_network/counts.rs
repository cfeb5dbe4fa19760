//! The kept states are the same for any number of threads, and their counts are pinned.

use raft_checker::bounded_cluster::BoundedCluster;
use raft_checker::config::{BoundedConfig, Catalog, Tier};
use raft_checker::searches::over_any_network;
use raft_core::Paper;
use raft_explore::any_network::{Kept, Options, Order};
use raft_explore::control::Control;
use raft_testing::at_night;
use raft_view::verdict::Network;

/// Default configurations, each with three counts: tuples up to renaming, kept states up
/// to renaming, and kept states without folding renamings.
const PINNED: [(&str, [u64; 3]); 10] = [
    ("any-graph-3", [2_149, 2_149, 12_750]),
    ("election-2", [1_122, 1_306, 2_584]),
    ("election-3", [14_485, 18_612, 111_045]),
    ("overwritten-queue-3", [6_966, 7_955, 47_730]),
    ("persistence-2", [12_244, 19_636, 39_259]),
    ("pre-vote-3", [11_500, 20_794, 124_606]),
    ("recover-2-snapshot", [578, 655, 1_307]),
    ("remove-voter-2", [8_207, 9_378, 9_378]),
    ("snapshot-2", [10_444, 13_009, 25_977]),
    ("transfer-2", [3_359, 7_387, 14_769]),
];

/// Configurations with more than 30,000 states. The gate explores them, and compares the counts with the
/// baseline.
const LARGE: [&str; 11] = [
    "check-quorum-3",
    "election-5",
    "everything-2",
    "figure-8-end-3",
    "learner-3",
    "persistence-3-commands",
    "reads-3",
    "reads-queue-2",
    "replication-3",
    "snapshot-3",
    "snapshot-members-3",
];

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
fn the_smoke_tier_keeps_as_many_states_as_ever() {
    let catalog = Catalog::embedded().expect("they are sound");
    let of_tier = catalog.tier(Tier::Smoke);
    let any = of_tier.iter().filter(|config| config.network == Network::Any);
    let names: Vec<&str> = any.map(|config| config.name.as_str()).collect();
    let pinned = PINNED.iter().map(|(name, _)| *name).chain(LARGE);
    let mut expected: Vec<&str> = pinned.collect();
    expected.sort_unstable();
    assert_eq!(names, expected);
    for (name, counts) in
        PINNED.into_iter().filter(|(_, [tuples, ..])| at_night(*tuples < 3_000, true))
    {
        let (kept, _) = explored(&catalog.find(name).expect("it is there"), 2, Order::Progress);
        assert_eq!([kept.tuples, kept.states, kept.unfolded], counts, "{name}");
    }
}

#[test]
fn neither_the_number_of_threads_nor_the_order_changes_anything() {
    let catalog = Catalog::embedded().expect("they are sound");
    for name in at_night(vec!["election-2"], vec!["election-3", "persistence-2", "snapshot-2"]) {
        let config = catalog.find(name).expect("it is there");
        let one = explored(&config, 1, Order::Progress);
        assert_eq!(explored(&config, 4, Order::Breadth), one, "{name}");
    }
}
