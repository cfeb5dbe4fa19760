//! The errors of requests that only a leader serves.

use raft_core::{NodeId, TransferRefusal};

use super::MAX_COMMAND;

/// The reason why a command was not applied, or why its outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ProposeError {
    /// This server does not lead. The command was not and will not be applied.
    #[error("this server is not the leader")]
    NotLeader {
        /// The leader, if this server knows it.
        leader: Option<NodeId>,
    },
    /// Too much work is in progress. The command was not and will not be applied.
    #[error("too many requests in flight; retry later")]
    Overloaded,
    /// The command is longer than [`MAX_COMMAND`]. It was not and will not be applied.
    #[error("command too large: the limit is {MAX_COMMAND} bytes")]
    TooLarge,
    /// The node had stopped before the call. The command was not and will not be applied.
    #[error("the node has stopped")]
    Stopped,
    /// Another leader's entry was committed in place of the command's entry, or in place of an
    /// entry before it. The command was not and will not be applied.
    #[error(
        "the command was not applied, because another leader's entry replaced it; it is safe to retry"
    )]
    Superseded,
    /// The command may have been applied, or may still be applied. Its time limit has passed, the
    /// node has stopped, or its entry was replaced in this server's log and may still be in the
    /// logs of other servers.
    #[error(
        "outcome unknown: the command may or may not be applied; retry only if applying it twice \
         is harmless"
    )]
    Unknown,
    /// A node with sessions has refused the command for this reason. The command was not and will not be applied.
    #[error(transparent)]
    Failed(super::call::CallError),
}

/// The reason why a read was not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// This server does not lead, or stopped leading during the read.
    #[error("this server is not the leader")]
    NotLeader {
        /// The leader, if this server knows it.
        leader: Option<NodeId>,
    },
    /// Too many reads are in progress, or the leader has not yet committed an entry in its term.
    #[error(
        "too many reads in flight, or the leader has not yet committed an entry in its term; retry shortly"
    )]
    Overloaded,
    /// No majority confirmed within [`Bounds::request_timeout`](crate::Bounds::request_timeout)
    /// that this server still leads.
    #[error(
        "read timed out: no majority confirmed that this server is still the leader; retry, and \
         check that a majority is reachable"
    )]
    TimedOut,
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

/// The reason why leadership was not transferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TransferError {
    /// This server does not lead.
    #[error("this server is not the leader")]
    NotLeader {
        /// The leader, if this server knows it.
        leader: Option<NodeId>,
    },
    /// The target is this server itself, or not a member.
    #[error("the target of a leadership transfer must be another member")]
    BadTarget,
    /// No target was named, and no follower that could serve clients has answered lately. Or the named target says
    /// that it could not serve them.
    #[error(
        "cannot transfer leadership: the target has not responded recently, or is not ready to lead"
    )]
    NobodyAnswers,
    /// Leadership is being transferred to another server.
    #[error("a leadership transfer to {to} is already in progress")]
    UnderWay {
        /// The target of that transfer.
        to: NodeId,
    },
    /// The target did not take over within an election timeout. This server leads on. The target may have been
    /// asked, and can still take over.
    #[error(
        "leadership transfer timed out; this server is still the leader, but the target may yet take over"
    )]
    TimedOut,
    /// Another server than the target leads now.
    #[error("{leader} became leader instead of the transfer's target")]
    OtherLeader {
        /// The leader.
        leader: NodeId,
    },
    /// This server does not lead any more, or has stopped, and knows no leader yet. The target may take over.
    #[error(
        "this server is no longer the leader, and knows of no new leader yet; the transfer's \
         target may still take over"
    )]
    NoLeader,
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl From<TransferRefusal> for TransferError {
    fn from(refusal: TransferRefusal) -> TransferError {
        match refusal {
            TransferRefusal::NotLeader { leader } => TransferError::NotLeader { leader },
            TransferRefusal::BadTarget => TransferError::BadTarget,
            TransferRefusal::TransferUnderWay { to } => TransferError::UnderWay { to },
        }
    }
}
