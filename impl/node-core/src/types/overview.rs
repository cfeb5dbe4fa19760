//! What a program can watch of its server, without asking it.

use std::sync::Arc;

use raft_core::{Index, Membership, Node, NodeId, Term};

/// The role of a server (section 5.1 of the Raft paper).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// The server follows a leader, or is waiting for one.
    #[default]
    Follower,
    /// The server is requesting votes or pre-votes.
    Candidate,
    /// The server considers itself the leader. A newer leader may already exist.
    Leader,
}

/// The progress of a server that is catching up from a snapshot. It receives the whole snapshot, then restores it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RestoreProgress {
    /// The last index that the snapshot covers.
    pub index: Index,
    /// The size of the snapshot in bytes.
    pub total_bytes: u64,
    /// The bytes received so far.
    pub received_bytes: u64,
    /// The bytes that the state machine has read so far.
    pub restored_bytes: u64,
}

/// The reason why an election timeout has started no election.
///
/// The last five reasons leave the election to better candidates, for at most
/// [`MAX_SKIPPED_ELECTIONS`](crate::decisions::replica::MAX_SKIPPED_ELECTIONS) timeouts in a row. A learner that knows its whole
/// log to be committed skips every election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SkippedElection {
    /// The server is fenced, or has just started and is still asking its peers whether it may take part.
    Lifecycle,
    /// The process or its machine was paused, so messages from the leader may be waiting unread.
    WasPaused,
    /// An earlier election is waiting for the fsync of a vote that it needs.
    AwaitsFsync,
    /// The server's state differs from the majority's.
    Diverged,
    /// The server is draining or shutting down.
    Draining,
    /// The server is restoring a snapshot, so it could answer no client.
    Restoring,
    /// The server needs longer than a request timeout to apply its backlog, so as a leader it would transfer at once.
    FarBehind,
    /// The server is not a voter.
    NotVoter,
}

impl SkippedElection {
    pub(crate) fn is_limited(self) -> bool {
        !matches!(self, Self::Lifecycle | Self::WasPaused | Self::AwaitsFsync)
    }
}

/// A server's local view of its status at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct Overview {
    /// The current role.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The leader of the current term, if known.
    pub leader: Option<NodeId>,
    /// The latest membership in the server's log.
    pub members: Arc<Membership>,
    /// The last index applied to the state machine.
    pub applied: Index,
    /// Whether the server was removed from the cluster. If so, its process can exit.
    pub is_removed: bool,
    /// Whether the state has diverged from the majority. See [`Alarm::Differs`](crate::Alarm::Differs).
    pub differs: bool,
    /// Whether a restore has changed the state, and no consistency check has found it equal since. See
    /// [`CallError::Unconfirmed`](crate::CallError::Unconfirmed).
    pub is_unconfirmed: bool,
    /// The progress so far, while the server is receiving or restoring a snapshot from the leader.
    pub restore: Option<RestoreProgress>,
    /// Whether the server is [fenced](crate::Alarm::Fenced).
    pub is_fenced: bool,
    /// Whether every member of a service last ran with this server's `VERSION`, and with the same variants and fields in its
    /// commands. At an upgraded server, this shows that a rolling upgrade is complete.
    pub all_upgraded: bool,
    /// Why the latest election timeout has started no election. It is `None` again once a leader or a candidate is heard.
    pub skipped_election: Option<SkippedElection>,
}

impl Overview {
    #[doc(hidden)]
    pub fn of(node: &Node) -> Overview {
        let role = match node.role {
            raft_core::Role::Follower { .. } => Role::Follower,
            raft_core::Role::PreCandidate { .. } | raft_core::Role::Candidate { .. } => {
                Role::Candidate
            }
            raft_core::Role::Leader(_) => Role::Leader,
        };
        Overview {
            role,
            term: node.current_term,
            leader: node.known_leader(),
            members: node.membership.clone(),
            applied: node.last_applied,
            ..Overview::default()
        }
    }
}
