//! Orders of timers that make no difference are left out, and no others.

use std::collections::BTreeSet;

use itertools::Itertools;
use raft_checker::node_properties::connectivity::Connectivity;
use raft_checker::node_properties::recovers_on_any_graph::{Rounds, Settled, check_graph};
use raft_core::{NodeId, Paper, Term};

use super::{BOTH, Run};

/// Returns the leader that stays, its term, and the rounds until then.
fn end(settled: &Settled) -> (NodeId, Term, usize) {
    (settled.leader, settled.term, settled.rounds)
}

#[test]
fn the_orders_that_are_left_out_end_like_one_that_is_tried() {
    let start = Run::start(4, BOTH);
    for run in [start.clone(), start.elect(&[1, 2, 3]).commit(&[1, 2, 3])] {
        for graph in Connectivity::all(4)
            .filter(|graph| graph.has_connected_quorum(&raft_core::Variant::default()))
        {
            let tried =
                check_graph(&run.settings, &Paper, &run.cluster, graph).expect("it settles");
            let in_order = |order: Vec<NodeId>| {
                Rounds::begin(&run.settings, &Paper, &run.cluster, graph, order).settle()
            };
            let all = graph.ids().permutations(4).map(|order| in_order(order).expect("it settles"));
            let ends: BTreeSet<_> = all.map(|settled| end(&settled)).collect();
            assert_eq!(tried.iter().map(end).collect::<BTreeSet<_>>(), ends, "{graph}");
        }
    }
}
