//! The answer to `GET /v1/status`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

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

/// A status, with the server's alarms, its latest consistency check and the versions of the members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusReport {
    /// The status. In JSON, its fields stand beside the others.
    #[serde(flatten)]
    pub status: Status,
    /// The alarms about the members.
    #[serde(default)]
    pub findings: Vec<Alarm>,
    /// The latest comparison of the states; `None` also while one is about to begin.
    #[serde(default)]
    pub comparison: Option<Comparison>,
    /// The members that run each version. A member is missing if it is not connected, or runs 0.1.0.
    #[serde(default)]
    pub versions: BTreeMap<String, Vec<u64>>,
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

/// The kind of an [`Alarm`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum AlarmKind {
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
    /// Its disk or state machine is slow or hung, or it cannot keep up with the log.
    Slow,
    /// A kind of a later release.
    Other,
    /// Its latest snapshot could not be written. It tries again.
    SnapshotFailed,
    /// One of its snapshots was found damaged or missing. It takes another one.
    SnapshotDamaged,
    /// Its log has reached its limit.
    LogFull,
    /// It belongs to another cluster with this name.
    SplitBrain,
    /// It takes no part in its cluster, because it could cause a split brain.
    Fenced,
    /// Its log or a small file was found damaged or missing.
    DiskDamaged,
}

impl AlarmKind {
    /// Returns whether data is lost, differs, is damaged or cannot be stored. A kind of a later release may mean that too.
    pub fn concerns_data(self) -> bool {
        match self {
            Self::WentBack
            | Self::Differs
            | Self::SplitBrain
            | Self::Fenced
            | Self::DiskDamaged
            | Self::SnapshotDamaged
            | Self::SnapshotFailed
            | Self::LogFull
            | Self::Other => true,
            Self::NotReached
            | Self::Refused
            | Self::Stranger
            | Self::Moved
            | Self::LowSpace
            | Self::Slow => false,
        }
    }
}

// `#[serde(other)]` has to be on the last variant, so each new kind would change the released number of `Other`.
impl<'de> Deserialize<'de> for AlarmKind {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<AlarmKind, D::Error> {
        Ok(match String::deserialize(deserializer)?.as_str() {
            "went_back" => AlarmKind::WentBack,
            "differs" => AlarmKind::Differs,
            "not_reached" => AlarmKind::NotReached,
            "refused" => AlarmKind::Refused,
            "stranger" => AlarmKind::Stranger,
            "moved" => AlarmKind::Moved,
            "low_space" => AlarmKind::LowSpace,
            "slow" => AlarmKind::Slow,
            "snapshot_failed" => AlarmKind::SnapshotFailed,
            "snapshot_damaged" => AlarmKind::SnapshotDamaged,
            "log_full" => AlarmKind::LogFull,
            "split_brain" => AlarmKind::SplitBrain,
            "fenced" => AlarmKind::Fenced,
            "disk_damaged" => AlarmKind::DiskDamaged,
            _ => AlarmKind::Other,
        })
    }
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

#[cfg(test)]
mod tests {
    use super::AlarmKind::{self, *};

    const KINDS: [AlarmKind; 10] = [
        WentBack,
        Differs,
        NotReached,
        Refused,
        Stranger,
        Moved,
        LowSpace,
        Slow,
        Other,
        SnapshotFailed,
    ];

    #[test]
    fn the_kinds_of_alarms_keep_their_numbers() {
        assert!(KINDS.map(|kind| kind as u8).into_iter().eq(0..10));
    }

    #[test]
    fn every_kind_of_alarm_is_read_as_it_is_written() {
        let json = serde_json::to_string(&KINDS).unwrap();
        assert_eq!(serde_json::from_str::<[AlarmKind; 10]>(&json).unwrap(), KINDS);
    }

    #[test]
    fn a_kind_of_a_later_release_is_read_as_other() {
        assert_eq!(serde_json::from_str::<AlarmKind>("\"on_fire\"").unwrap(), Other);
    }
}
