//! Every tuple of servers and history that is reached over the bounded network is reached over any
//! network.

use std::hash::BuildHasher;

use raft_checker::cluster::server::Server;
use raft_checker::config::BoundedConfig;
use raft_checker::search::bounded_cluster::BoundedCluster;
use raft_checker::search::over_any_network;
use raft_checker::stateright_model::{StaterightModel, StaterightState};
use raft_core::Paper;
use raft_explore::any_network::Options;
use raft_explore::control::Control;
use raft_view::history::History;
use raft_view::verdict::Network;
use rustc_hash::{FxBuildHasher, FxHashSet};
use stateright::Model;

use super::small;

/// Returns a hash of the servers and the history of every state that is reached over the bounded network.
fn bounded(config: &BoundedConfig) -> FxHashSet<u64> {
    let model = StaterightModel::new(config.clone());
    let tuple = |state: &StaterightState| {
        let (servers, history): (&[Server], &History) =
            (&state.cluster.servers, &state.cluster.history);
        FxBuildHasher.hash_one((servers, history))
    };
    let mut stack = model.init_states();
    let mut seen: FxHashSet<u64> =
        stack.iter().map(|state| FxBuildHasher.hash_one(state)).collect();
    let mut tuples: FxHashSet<u64> = stack.iter().map(tuple).collect();
    while let Some(state) = stack.pop() {
        let mut actions = Vec::new();
        model.actions(&state, &mut actions);
        for next in actions.into_iter().filter_map(|action| model.next_state(&state, action)) {
            if seen.insert(FxBuildHasher.hash_one(&next)) {
                tuples.insert(tuple(&next));
                stack.push(next);
            }
        }
    }
    tuples
}

fn contains(config: &BoundedConfig) {
    let bounded = bounded(config);
    let options = Options { threads: 2, symmetry: false, ..Options::default() };
    let mut any = FxHashSet::default();
    let cluster = BoundedCluster::new(config.clone(), Network::Any, Paper);
    let explored = over_any_network(cluster, options, &Control::default());
    explored.for_each_tuple(|servers, _, history| {
        let servers: Vec<Server> = servers.into_iter().map(|known| known.server.clone()).collect();
        any.insert(FxBuildHasher.hash_one((&servers[..], history)));
    });
    let missing = bounded.difference(&any).count();
    assert_eq!(missing, 0, "of {}", bounded.len());
}

#[test]
#[ignore = "nightly: a search without reductions"]
fn two_servers_in_two_terms_that_crash() {
    contains(&small(
        2,
        "atomic",
        "at-once",
        "max_term = 2\nproposals = 1\ncrashes = 1\nheartbeats = 1\nduplicates = 1\nin_flight = 2",
    ));
}

#[test]
fn two_servers_that_take_a_snapshot_and_read() {
    contains(&small(
        2,
        "atomic",
        "separate",
        "max_term = 2\nproposals = 0\nreads = 1\nsnapshots = 1\nheartbeats = 1\nin_flight = 2",
    ));
}

#[test]
#[ignore = "nightly: a search without reductions"]
fn three_servers_in_one_term_that_crash() {
    contains(&small(
        3,
        "atomic",
        "at-once",
        "max_term = 1\nproposals = 0\ncrashes = 1\nheartbeats = 1\nin_flight = 3",
    ));
}
