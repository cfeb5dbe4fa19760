//! The graphs that are enumerated.

use std::collections::BTreeSet;

use itertools::Itertools;
use raft_checker::node_properties::connectivity::Connectivity;
use raft_core::NodeId;

/// The numbers of servers, of labelled graphs, of graphs up to renaming, of those among them in which a
/// majority is mutually connected, and of those that have a hub.
const COUNTS: [(u64, [usize; 4]); 3] =
    [(3, [8, 4, 3, 3]), (4, [64, 11, 4, 8]), (5, [1024, 34, 20, 31])];

/// Returns the least adjacency matrix of the graph under all names of the servers: two graphs have the same
/// if and only if they are equal up to renaming.
fn least_matrix(graph: Connectivity) -> Vec<bool> {
    let matrix = |names: Vec<NodeId>| -> Vec<bool> {
        let places = names.iter().cartesian_product(&names);
        places.map(|(from, to)| graph.reaches(*from, *to)).collect()
    };
    let names = graph.ids().permutations(graph.ids().count());
    names.map(matrix).min().expect("there is a server")
}

#[test]
fn there_are_4_11_and_34_graphs_up_to_renaming() {
    for (servers, [labelled, classes, connected, hubs]) in COUNTS {
        let all: BTreeSet<Connectivity> = Connectivity::all(servers).collect();
        assert_eq!(all.len(), labelled);
        let by_matrix: BTreeSet<_> = all.iter().map(|graph| least_matrix(*graph)).collect();
        let one_of_each = Connectivity::up_to_renaming(servers);
        let theirs: BTreeSet<_> = one_of_each.iter().map(|graph| least_matrix(*graph)).collect();
        assert_eq!((by_matrix.len(), one_of_each.len()), (classes, classes));
        assert_eq!(theirs, by_matrix, "one of each class");
        let count =
            |has: fn(Connectivity) -> bool| one_of_each.iter().filter(|graph| has(**graph)).count();
        let counts = (
            count(|it| it.has_connected_quorum(&raft_core::Variant::default())),
            count(Connectivity::has_hub),
        );
        assert_eq!(counts, (connected, hubs), "{servers} servers");
    }
}

#[test]
fn a_link_in_one_direction_connects_nobody_mutually() {
    let one_way = Connectivity::between(3, &[]).with_one_way(1, 2);
    assert!(one_way.reaches(NodeId(1), NodeId(2)) && !one_way.reaches(NodeId(2), NodeId(1)));
    assert!(!one_way.has_connected_quorum(&raft_core::Variant::default()));
    assert!(one_way.with_one_way(2, 1).has_connected_quorum(&raft_core::Variant::default()));
    assert_eq!(one_way.component(NodeId(1)), [NodeId(1)], "n2 does not influence it");
    assert_eq!(one_way.component(NodeId(2)), [NodeId(2), NodeId(1)]);
}

#[test]
fn a_component_is_all_that_links_lead_from() {
    let path = Connectivity::between(5, &[(1, 2), (2, 3), (4, 5)]);
    let sorted = |id| path.component(NodeId(id)).into_iter().sorted().map(|id| id.0).collect_vec();
    assert_eq!((sorted(1), sorted(5)), (vec![1, 2, 3], vec![4, 5]));
    assert_eq!(path.with_one_way(3, 1).to_string(), "n1-n2, n2-n3, n3>n1, n4-n5");
}
