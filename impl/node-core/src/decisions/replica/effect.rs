//! The effects that a [`Replica`](crate::decisions::replica::Replica) gives to its caller.

use raft_core::{Bytes, Index, InstallSnapshot, Mark, NodeId, Term, Write};

use crate::decisions::node_stepper::{ProposalId, Task};
use crate::messages::peer_message::PeerMessage;
use crate::types::{
    MemberChangeError, ProposeError, ReadError, SnapshotName, SnapshotView, TransferError,
};

/// The replica's id for a client that waits for a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReaderId(pub u64);

/// The replica's id for a request to transfer leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransferId(pub u64);

/// The replica's id for a request to change a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberChangeId(pub u64);

/// Whether the disk and the state machine can take an effect. Effects for the disk must be executed
/// one after the other, and so must effects for the state machine. In production, each of them has
/// at most one effect at a time, so that the next effect contains everything that arrived meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdleWorkers {
    /// Whether the disk is idle.
    pub disk: bool,
    /// Whether the state machine is idle.
    pub machine: bool,
}

/// An effect of a replica.
pub enum ReplicaEffect {
    /// Send a message. It may be lost.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: PeerMessage,
    },
    /// Send a snapshot, unless one is already being sent to the receiver. The receiver's node gets
    /// the message only after the whole file has arrived.
    SendSnapshot {
        /// The receiver.
        to: NodeId,
        /// The message.
        offer: InstallSnapshot,
    },
    /// Write to the disk as one transaction, then call
    /// [`durable`](crate::decisions::replica::Replica::durable).
    Commit {
        /// The mark to report.
        mark: Mark,
        /// The writes.
        writes: Vec<Write>,
    },
    /// Give the state machine a task, then call [`applied`](crate::decisions::replica::Replica::applied).
    Apply {
        /// The task.
        task: Task,
        /// Whether at most one client waits for an answer to a command.
        alone: bool,
    },
    /// Ask the state machine for a view, then call [`view`](crate::decisions::replica::Replica::view).
    TakeView,
    /// Write the view into a file, then call
    /// [`snapshot_stored`](crate::decisions::replica::Replica::snapshot_stored).
    StoreSnapshot {
        /// The view.
        view: Box<dyn SnapshotView>,
        /// The term of the last entry that it reflects.
        term: Term,
    },
    /// Make the state machine durable, after the earlier effects for the state machine.
    SyncState,
    /// Remove the snapshots before this one. This is not urgent.
    RemoveSnapshots {
        /// The snapshot to keep.
        keep: SnapshotName,
    },
    /// Send a client the result of its command.
    AnswerProposal(ProposalId, Result<Bytes, ProposeError>),
    /// Tell a client whether its read may be served.
    AnswerRead(ReaderId, Result<Index, ReadError>),
    /// Tell an operator which server leads after the transfer.
    AnswerTransfer(TransferId, Result<NodeId, TransferError>),
    /// Find out whether a member answers at the address to which it is to move, then call
    /// [`address_checked`](crate::decisions::replica::Replica::address_checked).
    CheckAddress {
        /// The change that waits for the result.
        change: MemberChangeId,
        /// The member.
        server: NodeId,
        /// The new address.
        address: String,
    },
    /// Tell an operator whether the members are as requested.
    AnswerMemberChange(MemberChangeId, Result<(), MemberChangeError>),
}
