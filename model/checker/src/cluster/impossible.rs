//! The error for an action that is not enabled in the current state.

use raft_core::{Index, NodeId};

/// The reason why an action is not enabled in the current state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Impossible {
    /// There is no such server.
    #[error("there is no server {0}")]
    NoSuchServer(NodeId),
    /// The server is down.
    #[error("{0} is down")]
    Down(NodeId),
    /// The server is up.
    #[error("{0} is already up")]
    Up(NodeId),
    /// The message is not on the network.
    #[error("there is no such message on the network")]
    NoSuchMessage,
    /// The action names more writes than are pending, or syncs none. The field is the number of pending writes.
    #[error("only {0} writes are waiting for the disk")]
    TooManyWrites(usize),
    /// The state machine has no task, or its next task waits for a write to become durable.
    #[error("the state machine has nothing to apply now")]
    NothingToApply,
    /// A crash cannot leave the state machine at that index.
    #[error("a crash cannot leave the state machine at index {0}")]
    BadApplied(Index),
    /// A snapshot cannot be started, because nothing was applied since the last snapshot or another is being stored; or
    /// it cannot be finished, because none is being stored.
    #[error("no snapshot can be started or finished now")]
    NoSnapshot,
    /// The server is not the leader, or it refuses the membership change.
    #[error("the server is not the leader, or rejects this membership change now")]
    MembersRefused,
}
