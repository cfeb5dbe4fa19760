//! Whose log it is.

use std::collections::BTreeSet;

use raft_core::NodeId;
use serde::{Deserialize, Serialize};

use super::SnapshotName;

/// The identity of the server to which a disk belongs. It is written once, and checked at every
/// start. It has to fit into a sector of a log file, together with the other fields of the first
/// record: see [`MAX_VOTERS`](crate::types::MAX_VOTERS).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The name of the cluster.
    pub cluster: String,
    /// The server.
    pub node: NodeId,
    /// The servers that formed the cluster. They vote until the log says otherwise. Two lists of voters can
    /// have majorities without a common server, so a server never changes from one list to another.
    pub founders: BTreeSet<NodeId>,
    /// The backup of another cluster with which this server's log began; none if it began empty. Initial members
    /// with different backups would disagree on what is committed.
    pub backup: Option<SnapshotName>,
    /// The name of the disk, chosen at random when it was first used.
    pub disk: u64,
}

/// Formats the ids of servers for messages to people: `1 2 3`.
pub(crate) fn ids(servers: &BTreeSet<NodeId>) -> String {
    let ids: Vec<String> = servers.iter().map(|id| id.0.to_string()).collect();
    ids.join(" ")
}
