//! Clusters and commands for the tests.

use std::time::Duration;

use raft_core::{Bytes, NodeId};
use raft_kv::command::{Command, Operation};
use raft_node_core::decisions::node_stepper::ProposalId;
use raft_simulation::cluster::{Cluster, Options};

pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// Returns a cluster after three seconds, and its leader.
pub(crate) fn elected(options: Options) -> (Cluster, NodeId) {
    let mut cluster = Cluster::new(options).unwrap();
    cluster.run_for(3 * SECOND).unwrap();
    let leader = cluster.leaders()[0];
    (cluster, leader)
}

pub(crate) fn put(key: &str, value: impl Into<Bytes>) -> Bytes {
    let operation = Operation::Put { key: key.into(), value: value.into() };
    Command { request: None, operation }.encode().unwrap().into()
}

/// Proposes a command at every leader. Returns the proposals that were accepted.
pub(crate) fn propose(cluster: &mut Cluster, command: &Bytes) -> Vec<(NodeId, ProposalId)> {
    let leaders = cluster.leaders().into_iter();
    leaders.filter_map(|id| Some((id, cluster.propose(id, command.clone()).ok()?))).collect()
}

/// Returns how many of these proposals were answered as applied.
pub(crate) fn done(cluster: &Cluster, proposals: &[(NodeId, ProposalId)]) -> usize {
    proposals.iter().filter(|(leader, id)| cluster.has_done(*leader, *id)).count()
}
