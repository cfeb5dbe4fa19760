//! The status of a node and of its peers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{Index, Membership, NodeId, Progress, Term};

/// The status of a node, as the node itself sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// `follower`, `pre-candidate`, `candidate` or `leader`.
    pub role: &'static str,
    /// Its current term.
    pub term: Term,
    /// The leader of that term, if the node knows it.
    pub leader: Option<NodeId>,
    /// On a follower, whether it has heard from the leader within the shortest election timeout.
    /// None on others, and if neither pre-vote nor check quorum is on.
    pub in_contact: Option<bool>,
    /// The server to which this server is transferring leadership.
    pub transfer: Option<NodeId>,
    /// Whether this server leaves the leadership to others (`NodeHandle::drain`).
    pub draining: bool,
    /// The last index of its log.
    pub last_index: Index,
    /// The last index that is durable on its disk.
    pub durable_index: Index,
    /// The highest index known to be committed.
    pub commit_index: Index,
    /// The last index that the state machine reflects.
    pub applied_index: Index,
    /// The last index that the snapshot at the base of its log covers.
    pub snapshot_index: Index,
    /// The approximate size of the entries after that index, in bytes.
    pub log_bytes: u64,
    /// The latest configuration in its log.
    pub membership: Arc<Membership>,
    /// Whether a change of the members is not complete, as far as the node knows.
    pub is_changing_members: bool,
    /// Whether one of its files is corrupt or missing, and is not repaired yet. The alarm about that lasts longer.
    pub is_damaged: bool,
    /// The status of the other servers, as the node sees it.
    pub peers: BTreeMap<NodeId, PeerStatus>,
}

/// The status of another server, as this server sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStatus {
    /// The time since this server last received a message from the other server. None if it has
    /// received none since it was started. A refused handshake does not count.
    pub last_heard: Option<Duration>,
    /// On a leader, the progress of replication to the other server.
    pub progress: Option<Progress>,
    /// Whether this server is sending a snapshot to the other server.
    pub receives_snapshot: bool,
    /// The reason why this server recently refused a handshake of the other server, if it did.
    pub refused: Option<String>,
    /// The reason why the other server recently refused a handshake of this server, if it did. For a server that has
    /// learnt of its removal, it stays.
    pub refuses: Option<String>,
    /// On a leader, whether the other server keeps up with the replication.
    pub replication: Option<Replication>,
}

/// Whether a follower keeps up with the replication, as the leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replication {
    /// The follower answers this leader. It has, and has applied, what the leader had a second ago.
    Current,
    /// The follower answers, and is not current. Or its state differs from that of the others.
    Behind,
    /// The leader received no answer from the follower for too long, or the follower is not connected.
    Silent,
    /// The leader is sending a snapshot to the follower. The follower need not answer before it has
    /// received the whole snapshot.
    Snapshot,
    /// The follower refuses the leader's handshakes, or the leader refuses the follower's handshakes.
    Refused,
}
