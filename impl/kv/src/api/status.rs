//! The answer to `GET /v1/status`.

use std::collections::BTreeMap;

pub use raft_node::AlarmKind;
use serde::{Deserialize, Serialize};

/// A consistency check, which compares the states of all members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The index at which the states are compared.
    pub index: u64,
    /// Whether no server is reading its state any more.
    pub complete: bool,
    /// The members.
    pub servers: Vec<StateDigest>,
}

/// The part of one server in a [`Comparison`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateDigest {
    /// The id of the server.
    pub id: u64,
    /// The length and the checksum of its state, as in the name of a snapshot; `None` if it has given none.
    pub digest: Option<String>,
    /// Whether its state is not that of the majority. Without a majority: not that of all others.
    pub differs: bool,
}

/// A problem that the server has noticed about a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// The id of the member.
    pub server: u64,
    /// What it is, for programs.
    pub kind: AlarmKind,
    /// What it is and what to do, for people.
    pub message: String,
}

/// A server's view of itself and of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The id of the server.
    pub id: u64,
    /// The name of its cluster.
    pub cluster: String,
    /// `follower`, `pre-candidate`, `candidate` or `leader`.
    pub role: String,
    /// Its current term.
    pub term: u64,
    /// The leader of that term, if the server knows it.
    pub leader: Option<u64>,
    /// On a follower, whether it has heard from the leader within the shortest election timeout.
    /// `None` on others, and if neither pre-vote nor check quorum is on.
    pub in_contact: Option<bool>,
    /// The id of the server to which the server is transferring leadership.
    pub transfer_to: Option<u64>,
    /// Whether the server leaves the leadership to others.
    pub draining: bool,
    /// The index of the last entry of its log.
    pub last_index: u64,
    /// The last index of its log that is durable on its disk.
    pub durable_index: u64,
    /// The highest index known to be committed.
    pub commit_index: u64,
    /// The last index that the state machine reflects.
    pub applied_index: u64,
    /// The last index that its snapshot covers; 0 without a snapshot.
    pub snapshot_index: u64,
    /// The size of the log entries after the snapshot, in bytes.
    pub log_bytes: u64,
    /// The time since the server was started, in milliseconds.
    pub uptime_ms: u64,
    /// The version of the program.
    pub program_version: String,
    /// Whether a change of the members is not complete, as far as the server knows.
    pub changing_members: bool,
    /// Whether one of its files is damaged and not repaired yet. `None` from release 0.7.0.
    pub damaged: Option<bool>,
    /// On a leader, why it refuses writes for lack of disk space: the largest first, and then all.
    pub no_space: Option<String>,
    /// All servers of the cluster.
    pub members: Vec<Member>,
    /// The alarms about the members.
    pub findings: Vec<Alarm>,
    /// The latest consistency check; `None` also while one is about to begin.
    pub comparison: Option<Comparison>,
    /// The connected members that run each version.
    pub versions: BTreeMap<String, Vec<u64>>,
    /// Why the server starts no election although it has no leader, such as `lifecycle`.
    pub skipped_election: Option<String>,
}

/// A member of the cluster, as seen by the server that answers. This can be the member itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The id of the server.
    pub id: u64,
    /// The address at which other servers reach the member.
    pub peer_address: String,
    /// The address at which clients reach the member.
    pub client_address: String,
    /// Whether the member votes.
    pub vote: Vote,
    /// On a leader, the last index that is known to be on the member's disk.
    pub match_index: Option<u64>,
    /// On a leader, the index of the next entry to send to the member.
    pub next_index: Option<u64>,
    /// On a leader, the number of log entries that are not known to be on the member's disk.
    pub lag: Option<u64>,
    /// The time since the answering server last received a message from the member, in
    /// milliseconds. `None` if it has received none since it was started.
    pub last_heard_ms: Option<u64>,
    /// The reason why the answering server refuses the member's connections, if it refused one in
    /// the last 5 seconds.
    pub refused: Option<String>,
    /// The reason why the member refuses the answering server's connections, if it refused one in
    /// the last 5 seconds, or if the answering server has learnt that it was removed.
    pub refuses: Option<String>,
    /// On a leader, the state of the replication to the member.
    pub replication: Option<Replication>,
}

/// Whether a member votes, in the latest configuration that the answering server knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Vote {
    /// It votes.
    #[default]
    Votes,
    /// It receives the log, and does not vote.
    Learns,
    /// It votes, and will not be a member when the change in progress is complete.
    Leaves,
}

/// The state of the replication to a follower, as the leader sees it. If several variants apply,
/// the last of them in this list counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Replication {
    /// The follower answers this leader. It has, and has applied, what the leader had a second ago.
    Current,
    /// The follower answers, and is not current. Or its state differs from that of the others.
    Behind,
    /// The leader has received no answer from the follower for a second, or for twice the longest
    /// election timeout if that is more. Or the follower is not connected.
    Silent,
    /// The leader is sending a snapshot to the follower. The follower need not answer before it has
    /// received the whole snapshot.
    Snapshot,
    /// The follower refuses the leader's connections, or the leader refuses the follower's
    /// connections.
    Refused,
}
