//! Clusters with some connections cut. Where a majority of servers can all talk to each other, clients
//! get answers, and the leader stays.

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools;
use raft_core::quorum::majority;
use raft_core::{LeaderStability, NodeId};
use raft_simulation::cluster::{Cluster, Options};
use raft_testing::by_tier;

use crate::support::{SECOND, done, propose, put};

/// The longest time until clients get answers.
const ANSWERED: Duration = Duration::from_secs(10);

const DEFAULT: LeaderStability = LeaderStability { pre_vote: true, check_quorum: true };
const PRE_VOTE_ALONE: LeaderStability = LeaderStability { pre_vote: true, check_quorum: false };

/// A set of connections between servers. The lower id comes first.
type Graph = BTreeSet<(u64, u64)>;

fn pairs(servers: u64) -> impl Iterator<Item = (u64, u64)> {
    (1..=servers).array_combinations().map(|[one, other]| (one, other))
}

/// Returns one graph of each class of graphs that differ only in the names of their servers.
fn graphs_up_to_renaming(servers: u64) -> Vec<Graph> {
    let renamed = |graph: &Graph, names: &[u64]| -> Graph {
        let name = |id: u64| names[usize::try_from(id - 1).unwrap()];
        let ends = |(one, other): &(u64, u64)| {
            let (one, other) = (name(*one), name(*other));
            (one.min(other), one.max(other))
        };
        graph.iter().map(ends).collect()
    };
    let classes = pairs(servers).powerset().map(|links| {
        let graph: Graph = links.into_iter().collect();
        let names = (1..=servers).permutations(usize::try_from(servers).unwrap());
        names.map(|names| renamed(&graph, &names)).min().unwrap()
    });
    classes.collect::<BTreeSet<Graph>>().into_iter().collect()
}

fn has_connected_majority(graph: &Graph, servers: u64) -> bool {
    let size = majority(usize::try_from(servers).unwrap());
    (1..=servers).combinations(size).any(|group| {
        group.into_iter().array_combinations().all(|[one, other]| graph.contains(&(one, other)))
    })
}

fn cut_to(cluster: &mut Cluster, graph: &Graph) {
    for (one, other) in pairs(cluster.options.servers) {
        let cut = !graph.contains(&(one, other));
        cluster.network.set_cut(NodeId(one), NodeId(other), cut);
        cluster.network.set_cut(NodeId(other), NodeId(one), cut);
    }
}

fn pass(cluster: &mut Cluster, time: Duration) {
    cluster.run_for(time).unwrap();
    assert_eq!(cluster.broken(), None);
}

/// Returns a cluster in which a leader was elected, with all connections.
fn cluster(servers: u64, seed: u64, stability: LeaderStability) -> Cluster {
    let options = Options { stability, ..Options::new(servers, seed) };
    let mut cluster = Cluster::new(options).unwrap();
    pass(&mut cluster, 3 * SECOND);
    assert_eq!(cluster.leaders().len(), 1, "seed {seed}");
    cluster
}

/// Proposes a command at every leader, again and again, until one is applied. Returns whether that
/// happens in time.
fn answers(cluster: &mut Cluster) -> bool {
    let end = cluster.now() + ANSWERED;
    while cluster.now() < end {
        let asked = propose(cluster, &put("k", "v"));
        pass(cluster, SECOND / 5);
        if done(cluster, &asked) > 0 {
            return true;
        }
    }
    false
}

/// Returns the number of elections that are won in a time.
fn elections(cluster: &mut Cluster, time: Duration) -> u64 {
    let before = cluster.checks().elections;
    pass(cluster, time);
    let after = cluster.checks().elections;
    after - before
}

#[test]
fn there_are_4_11_and_34_graphs_of_3_4_and_5_servers() {
    let sizes: Vec<usize> = (3..=5).map(|servers| graphs_up_to_renaming(servers).len()).collect();
    assert_eq!(sizes, [4, 11, 34]);
}

#[test]
#[ignore = "merge: every graph"]
fn a_connected_majority_gets_answers_and_keeps_its_leader_on_every_graph() {
    let mut tried = Vec::new();
    for servers in 3..=5 {
        let graphs = graphs_up_to_renaming(servers).into_iter();
        let graphs: Vec<Graph> =
            graphs.filter(|graph| has_connected_majority(graph, servers)).collect();
        tried.push(graphs.len());
        for (graph, seed) in graphs.iter().cartesian_product(0..5) {
            let mut cluster = cluster(servers, seed, DEFAULT);
            cut_to(&mut cluster, graph);
            assert!(answers(&mut cluster), "{servers} servers, seed {seed}, {graph:?}");
            // A leader that cannot know yet that it has lost its majority, or a first try that failed.
            pass(&mut cluster, SECOND);
            let won = elections(&mut cluster, 30 * SECOND);
            assert_eq!(won, 0, "{servers} servers, seed {seed}, {graph:?}");
            cluster.network.heal();
            assert!(answers(&mut cluster), "{servers} servers, seed {seed}, healed {graph:?}");
        }
    }
    assert_eq!(tried, [3, 4, 20]);
}

#[test]
fn two_servers_behind_one_link_each_depose_leaders_of_plain_raft_for_ever() {
    let graph = Graph::from([(1, 2), (1, 3), (2, 3), (2, 4), (3, 5)]);
    for seed in 0..by_tier([1, 5]) {
        let mut plain = cluster(5, seed, LeaderStability::off());
        cut_to(&mut plain, &graph);
        assert!(elections(&mut plain, 60 * SECOND) > 30, "seed {seed}");
        let mut stable = cluster(5, seed, DEFAULT);
        cut_to(&mut stable, &graph);
        assert!(elections(&mut stable, 60 * SECOND) <= 1, "seed {seed}");
    }
}

#[test]
fn with_pre_vote_alone_a_leader_that_one_server_hears_holds_it_captive() {
    for seed in 0..by_tier([1, 5]) {
        for (stability, recovers) in [(PRE_VOTE_ALONE, false), (DEFAULT, true)] {
            let mut cluster = cluster(3, seed, stability);
            let leader = cluster.leaders()[0];
            let (hears, deaf): (NodeId, NodeId) =
                cluster.ids().filter(|id| *id != leader).collect_tuple().unwrap();
            // The leader hears nobody, and one of the two others hears the leader.
            cluster.network.isolate(leader, true);
            cluster.network.set_cut(leader, hears, false);
            let answered = answers(&mut cluster);
            assert_eq!(answered, recovers, "{stability:?}, seed {seed}, {deaf} is deaf");
        }
    }
}

#[test]
fn links_that_are_cut_and_restored_again_and_again_cost_no_leader_that_a_majority_hears() {
    for seed in 0..by_tier([1, 10]) {
        let mut cluster = cluster(5, seed, DEFAULT);
        let leader = cluster.leaders()[0];
        let others: Vec<NodeId> = cluster.ids().filter(|id| *id != leader).collect();
        let before = cluster.checks().elections;
        for round in 0..100u64 {
            // One server is cut off for up to 600 ms, then another one.
            let flapping = others[usize::try_from(round % 4).unwrap()];
            cluster.network.isolate(flapping, round % 8 < 6);
            pass(&mut cluster, Duration::from_millis(50 + 110 * (round % 6)));
            cluster.network.heal();
        }
        assert_eq!(cluster.checks().elections, before, "seed {seed}");
        assert_eq!(cluster.leaders(), [leader]);
    }
}
