//! The server that the tests share: server 1, alone.

use std::collections::BTreeMap;
use std::path::Path;

use raft_core::NodeId;
use raft_node::{Options, RunningNode};

pub(crate) const ONE: NodeId = NodeId(1);
pub(crate) const TWO: NodeId = NodeId(2);
pub(crate) const THREE: NodeId = NodeId(3);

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
