//! An action that is not counted reaches what it reaches when it is counted up to a high number, and no more.

use std::hash::BuildHasher;

use raft_checker::config::BoundedConfig;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::over_any_network;
use raft_core::Paper;
use raft_explore::any_network::Options;
use raft_explore::control::Control;
use raft_view::verdict::Network;
use rustc_hash::{FxBuildHasher, FxHashSet};

use super::small;

/// Hashes of the servers and the history of every state in which no server is down, each up to renaming. Without a
/// count, a crash is one step with its restart.
fn reached(config: &BoundedConfig) -> FxHashSet<u64> {
    let cluster = BoundedCluster::new(config.clone(), Network::Any, Paper);
    let options = Options { threads: 2, ..Options::default() };
    let mut tuples = FxHashSet::default();
    let explored = over_any_network(cluster, options, &Control::default());
    explored.for_each_tuple(|servers, _, history| {
        if servers.iter().all(|viewed| viewed.server.process.is_some()) {
            tuples.insert(FxBuildHasher.hash_one((servers, history)));
        }
    });
    let outcome = explored.outcome;
    assert!(outcome.complete && outcome.findings.broken == 0);
    tuples
}

/// Raises the number of the action until nothing new is reached, and compares with any number of it.
fn reaches_the_same(action: &str, config: impl Fn(&str) -> BoundedConfig) {
    let counted = |times: u32| reached(&config(&format!("{action} = {times}")));
    let mut before = counted(0);
    let mut steps = 0;
    let all = loop {
        steps += 1;
        let now = counted(steps);
        if now == before {
            break now;
        }
        before = now;
    };
    assert!(steps > 1, "{action} make no difference here");
    let any = reached(&config(&format!("{action} = \"any\"")));
    assert!(any == all, "{} and {} after {steps}", any.len(), all.len());
}

#[test]
fn any_number_of_crashes_reaches_what_enough_crashes_reach() {
    reaches_the_same("crashes", |crashes| {
        let bounds = "max_term = 2\nproposals = 1\nheartbeats = 0\nin_flight = 2";
        small(2, "atomic", "at-once", &format!("{bounds}\n{crashes}"))
    });
}

#[test]
fn any_number_of_crashes_with_a_queued_disk_reaches_what_enough_crashes_reach() {
    reaches_the_same("crashes", |crashes| {
        let bounds = "max_term = 2\nproposals = 0\nheartbeats = 0\nin_flight = 2";
        small(2, "queued", "at-once", &format!("{bounds}\n{crashes}"))
    });
}

#[test]
#[ignore = "nightly: a search for each number"]
fn any_number_of_snapshots_reaches_what_enough_snapshots_reach() {
    reaches_the_same("snapshots", |snapshots| {
        let bounds = "max_term = 2\nproposals = 1\nheartbeats = 0\nin_flight = 2";
        small(2, "atomic", "separate", &format!("{bounds}\n{snapshots}"))
    });
}

#[test]
fn any_number_of_transfers_reaches_what_enough_transfers_reach() {
    reaches_the_same("transfers", |transfers| {
        let bounds = "max_term = 3\nproposals = 0\nheartbeats = 0\nin_flight = 2";
        small(2, "atomic", "at-once", &format!("{bounds}\n{transfers}"))
    });
}
