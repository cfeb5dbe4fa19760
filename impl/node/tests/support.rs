//! The server that all tests share: server 1, alone or as one of three.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use raft_core::{Config, LeaderStability, Limits, Node, NodeId, Paper};
use raft_node::{Options, RunningNode};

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

/// Creates the data of a cluster of one server in `data`. Returns the options that start it on a free port.
pub(crate) fn single_server(data: &Path) -> Options {
    let founders = BTreeMap::from([(ONE, "127.0.0.1:1".to_owned())]);
    let mut options =
        Options::new("test", ONE, founders, ([127, 0, 0, 1], 0).into(), data.to_owned());
    options.bounds.request_timeout = raft_testing::WAIT_TIMEOUT;
    options.bounds.disk_timeout = raft_testing::WAIT_TIMEOUT;
    RunningNode::create_data(&options).unwrap();
    options
}
