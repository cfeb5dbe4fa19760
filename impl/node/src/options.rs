//! The configuration of a server.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use raft_core::{LeaderStability, Limits, NodeId};

use crate::net::Security;
use crate::replica::Bounds;
use crate::replica::timers::Timing;

/// How a server is set up. [`Options::new`] has defaults for everything that need not be said.
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of the cluster; servers of other clusters are refused. At most
    /// [`MAX_CLUSTER_NAME`](crate::protocol::wire::MAX_CLUSTER_NAME) bytes.
    pub cluster: String,
    /// This server.
    pub id: NodeId,
    /// The servers that form the cluster, with the addresses where their peers reach them; at most
    /// [`MAX_VOTERS`](crate::protocol::wire::MAX_VOTERS). They vote until the members change. This server is one of
    /// them, or joins later. The ids belong to the data and never change, the addresses may.
    pub founders: BTreeMap<NodeId, String>,
    /// Where the other servers reach this one.
    pub address: String,
    /// Where this server listens for its peers.
    pub listen: SocketAddr,
    /// Where it keeps its data; made if it is not there.
    pub data: PathBuf,
    /// Election timeouts and heartbeats.
    pub timing: Timing,
    /// Pre-vote and check quorum. Servers of one cluster may differ in them.
    pub stability: LeaderStability,
    /// What may be under way to one follower.
    pub limits: Limits,
    /// Bounds on memory and disk.
    pub bounds: Bounds,
    /// TLS between servers; none is for machines and networks that are trusted.
    pub security: Option<Security>,
    /// Where to append a log of everything that the node was told and asked for.
    pub trace_log: Option<PathBuf>,
}

impl Options {
    /// Returns options with the default times and bounds, without TLS. A server that is not a founder is
    /// reached where it listens.
    pub fn new(
        cluster: &str,
        id: NodeId,
        founders: BTreeMap<NodeId, String>,
        listen: SocketAddr,
        data: PathBuf,
    ) -> Options {
        Options {
            cluster: cluster.to_owned(),
            id,
            address: founders.get(&id).cloned().unwrap_or_else(|| listen.to_string()),
            founders,
            listen,
            data,
            timing: Timing::default(),
            stability: LeaderStability::default(),
            limits: Limits { batch: 512, window: 8192, reads: 64 },
            bounds: Bounds::default(),
            security: None,
            trace_log: None,
        }
    }
}
