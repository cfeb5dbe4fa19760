//! The HTTP interface between clients and servers: requests, answers and their data types.
//!
//! | request | answer |
//! | --- | --- |
//! | `GET /v1/kv/{key}` | 200 with the value and its version as `ETag`; 404 |
//! | `PUT /v1/kv/{key}`, the value as the body | 200 [`Written`] |
//! | `DELETE /v1/kv/{key}` | 200 [`Deleted`] |
//! | `POST /v1/kv/{key}/append`, the suffix as the body | 200 [`Written`] |
//! | `POST /v1/kv/{key}/cas`, the new value as the body | 200 [`Written`], or 412 [`Failure`], with the key's current version as `ETag` if the key exists |
//! | `POST /v1/sessions` | 201 [`Session`] |
//! | `POST /v1/snapshot` | 202 [`SnapshotStarted`] |
//! | `GET /v1/snapshot` | 200 [`StoredSnapshot`], the latest one on the server's disk; 404 |
//! | `GET /v1/snapshot/{name}/{offset}` | 200, a part of its file from there on; empty at its end |
//! | `POST /v1/transfer/{id}`, or `POST /v1/transfer` for the server that can take over soonest | 200 [`LeadershipTransferred`], when that server leads; 409 with the reason |
//! | `POST /v1/drain` | 200 [`Drained`]: the server has handed over and leaves the leadership to others until it is restarted; 409, and it leads on |
//! | `DELETE /v1/drain` | 200 [`Drained`]: the server may lead again |
//! | `POST /v1/members/{id}` with [`NewMember`] | 200 [`Members`]: the server receives the log and does not vote yet, or a member has moved; 409 `not_there` |
//! | `POST /v1/members/{id}/promote` | 200 [`Members`]: the server votes; 409 `not_caught_up` |
//! | `POST /v1/members/{id}/replace/{old}` | 200 [`Members`]: the server votes, and `old` has left in the same step; 409 `not_caught_up` |
//! | `DELETE /v1/members/{id}` | 200 [`Members`]: the server has left; 409 `no_majority` |
//! | `GET /v1/status` | 200 [`Report`]: a [`Status`] with more fields |
//! | `POST /v1/verify` | 202 [`ComparisonStarted`]; the status of the same server then shows the [`Comparison`] |
//! | `GET /livez` | 200 when the process runs and the node in it answers, else 503 |
//! | `GET /readyz`, or `/healthz` | 200 when the server also knows a leader and has applied at least one entry, else 503 |
//! | `GET /metrics` | 200, Prometheus' text format |
//!
//! A change of a member is refused with `no_majority` if no majority of the voters would answer after it, and
//! with `not_there` if a member answers at its present address and not at the new one. `?force=true` makes it all
//! the same.
//!
//! A key in a path is a percent-encoded byte string. A compare-and-set needs a header, either
//! `If-Match: "<version>"` with the version that the key must have, or `If-None-Match: *` if the
//! key must not exist. Versions are log indexes: a key's version is the index of the entry that
//! last changed it.
//!
//! A server that is not the leader answers requests for keys, sessions, transfers and members with 307 and
//! the leader's address in `Location`. If it knows no leader, it answers 503 with `Retry-After`. Every
//! request needs a `Host` header with a name of the server; any other name is answered with 421. An
//! `Origin` header must name an allowed origin; any other origin is answered with 403. All other
//! answers are a [`Failure`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The request header that names the session ([`Session::client`]).
pub const CLIENT_HEADER: &str = "raft-client";

/// The request header with the serial number of a request in its session: 1, 2, 3, and so on. A
/// retry has the number of the request that it repeats.
pub const SERIAL_HEADER: &str = "raft-serial";

/// The answer to a request that wrote a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// The key's new version.
    pub version: u64,
    /// The length of the value now, in bytes.
    pub length: u64,
}

/// The answer to a delete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deleted {
    /// Whether the key existed.
    pub existed: bool,
}

/// A newly opened session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The id of the session, for the header [`CLIENT_HEADER`].
    pub client: u64,
}

/// The answer to a request for a snapshot: the server has started one, or one was already in
/// progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotStarted {
    /// The last applied index at the time of the request. A snapshot that the request starts covers
    /// at least this index.
    pub index: u64,
}

/// A snapshot on the disk of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSnapshot {
    /// The name of its file, which contains its length and its checksum.
    pub name: String,
    /// The last index that it covers.
    pub index: u64,
    /// The length of its file, in bytes.
    pub bytes: u64,
}

/// The answer to a transfer of the leadership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadershipTransferred {
    /// The id of the server that leads now.
    pub leader: u64,
}

/// The answer to a request to leave the leadership to other servers, or to end that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drained {
    /// The id of the server that leads now, if the server knows it.
    pub leader: Option<u64>,
}

/// The addresses of a server that joins the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewMember {
    /// Where other servers reach it, `host:port`.
    pub peer_address: String,
    /// Where clients reach it, `host:port`.
    pub client_address: String,
}

/// The members of the cluster after a change. Every request for a change can be repeated: it changes
/// nothing if the members are as it asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The ids of the servers that vote.
    pub voters: Vec<u64>,
    /// The ids of the servers that receive the log and do not vote.
    pub learners: Vec<u64>,
}

/// The answer to a request that was not done, or whose outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// An error code for programs, such as `not_found`, `too_large`, `overloaded`, `no_leader`.
    pub error: String,
    /// A message for people.
    pub message: String,
    /// The outcome of the command.
    pub outcome: Outcome,
}

/// The knowledge of a server about a command that it does not confirm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The command was not done and will never be done.
    NotDone,
    /// The server does not know: the command may have been done, or may still be done later.
    Unknown,
}

/// The answer to a request to compare the states of the servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparisonStarted {
    /// The states are compared at this index or a later one.
    pub index: u64,
}

/// A comparison of the states of all members.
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

/// A status, and what the server has noticed besides.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The status. In JSON, its fields stand beside the others.
    #[serde(flatten)]
    pub status: Status,
    /// What an operator should know about the members.
    #[serde(default)]
    pub findings: Vec<Finding>,
    /// The latest comparison of the states; `None` also while one is about to begin.
    #[serde(default)]
    pub comparison: Option<Comparison>,
    /// The members that run each version. A member is missing if it is not connected, or runs 0.1.0.
    #[serde(default)]
    pub versions: BTreeMap<String, Vec<u64>>,
}

/// Something about a member that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The id of the member.
    pub server: u64,
    /// What it is, for programs.
    pub kind: FindingKind,
    /// What it is and what to do, for people.
    pub message: String,
}

/// The kind of a [`Finding`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FindingKind {
    /// The member has come back without entries that it had acknowledged.
    WentBack,
    /// Its state differs from that of others.
    Differs,
    /// The answering server cannot connect to it.
    NotReached,
    /// It is refused. The message has its address.
    Refused,
    /// Another server with its id is refused.
    Stranger,
    /// It is reached at other addresses than the log says.
    Moved,
    /// Its disk is nearly full.
    LowSpace,
    /// It applies entries too slowly, and takes no further ones for now.
    Slow,
    /// A kind of a later release.
    #[serde(other)]
    Other,
}

/// A server's view of itself and of its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    #[serde(default)]
    pub in_contact: Option<bool>,
    /// The id of the server to which the server is handing over the leadership.
    #[serde(default)]
    pub transfer_to: Option<u64>,
    /// Whether the server leaves the leadership to others.
    #[serde(default)]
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
    #[serde(default)]
    pub changing_members: bool,
    /// All servers of the cluster.
    pub members: Vec<Member>,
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
    #[serde(default)]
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
    /// the last 5 seconds.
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
    /// It votes, and will not be a member when the change under way is complete.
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
