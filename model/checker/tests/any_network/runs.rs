//! Runs over any network that break a property are real runs, and no step can be left out of them.

use raft_checker::cluster::Cluster;
use raft_checker::config::{BoundedConfig, Catalog};
use raft_checker::evidence::mutants::{self, Mutant};
use raft_checker::node_properties::{can_recover, recovers_on_any_graph};
use raft_checker::search::bounded_cluster::{BoundedCluster, broken_properties};
use raft_checker::search::over_any_network;
use raft_checker::search::run_translation::any_network_actions;
use raft_explore::any_network::Options;
use raft_explore::control::Control;
use raft_trace::Action;
use raft_view::properties::{Property, PropertySet};
use raft_view::verdict::Network;

/// Returns the properties that the actions break. Impossible actions are skipped.
fn broken_by(config: &BoundedConfig, mutant: &Mutant, actions: &[Action]) -> PropertySet {
    let mut cluster = Cluster::boot(&config.settings, mutant);
    let mut broken = PropertySet::default();
    for action in actions {
        if let Ok(observation) = cluster.act(&config.settings, mutant, action) {
            broken.extend(observation.broken);
        }
    }
    // Every message can be lost.
    cluster.network.clear();
    if config.recover && can_recover::check(&config.settings, mutant, &cluster).is_err() {
        broken.insert(Property::CanRecover);
    }
    if config.recover_on_any_graph
        && recovers_on_any_graph::check(&config.settings, mutant, &cluster).is_err()
    {
        broken.insert(Property::RecoversOnAnyGraph);
    }
    broken
}

fn a_run_of(id: &str, config: &str) {
    let config = Catalog::embedded().expect("they are valid").find(config).expect("it is there");
    let all = mutants::all();
    let mutant = all.iter().find(|mutant| mutant.id == id).expect("it is one of them");
    let cluster = BoundedCluster::new(config.clone(), Network::Any, mutant.clone());
    let options = Options { threads: 2, prune: false, ..Options::default() };
    let explored = over_any_network(cluster, options, &Control::default());
    let (steps, bit) = explored.outcome.violation.expect("a run");
    let property = broken_properties(bit).iter().next().expect("one property");
    let actions = any_network_actions(&config, mutant, steps);
    let breaks = |actions: &[Action]| broken_by(&config, mutant, actions).contains(property);
    assert!(breaks(&actions), "{id}: the run breaks {}", property.name());
    for place in 0..actions.len() {
        let mut fewer = actions.clone();
        // A repetition is not a step of the run over any network: it only keeps the message for a
        // later delivery.
        if !matches!(fewer.remove(place), Action::Duplicate(_)) {
            assert!(!breaks(&fewer), "{id}: step {} can be left out", place + 1);
        }
    }
}

#[test]
fn of_a_leader_that_commits_entries_of_other_terms() {
    a_run_of("CO-01", "election-3");
}

#[test]
#[ignore = "nightly: a large configuration"]
fn of_a_stale_read() {
    a_run_of("RD-12", "reads-3-rounds");
}

/// The property looks at the names of servers, and the search stores states up to renaming.
#[test]
#[ignore = "nightly: a large configuration"]
fn of_a_cluster_that_cannot_recover() {
    a_run_of("EL-17", "recover-3");
}

#[test]
fn of_a_cluster_in_which_no_leader_stays() {
    a_run_of("P-06c", "any-graph-3");
}

#[test]
#[ignore = "nightly: a large configuration"]
fn of_an_assigned_match_index() {
    a_run_of("RE-07", "replication-3");
}
