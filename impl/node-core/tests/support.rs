//! The server that the tests share: server 1 of three.

use std::collections::BTreeSet;

use raft_core::{Config, LeaderStability, Limits, Node, NodeId, Paper};

pub(crate) const ONE: NodeId = NodeId(1);
pub(crate) const TWO: NodeId = NodeId(2);
pub(crate) const THREE: NodeId = NodeId(3);

/// Returns server 1 of three voters, which has never run.
pub(crate) fn one_of_three(stability: LeaderStability) -> Node {
    let voters = BTreeSet::from([ONE, TWO, THREE]);
    Node::boot(
        &Paper,
        Config {
            id: ONE,
            voters,
            limits: Limits::default(),
            stability,
            variant: raft_core::Variant::default(),
        },
    )
    .unwrap()
}
