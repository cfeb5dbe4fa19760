//! The future events of a simulated cluster.

use raft_core::NodeId;

use crate::application::ExchangeId;

/// A connection from one server to another, until it breaks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ConnectionId {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) number: u64,
}

/// A future event.
pub(super) enum Event {
    /// A server wakes up, because something is due.
    Wake(NodeId),
    /// Frames arrive.
    Arrive { from: NodeId, to: NodeId, bytes: Vec<u8> },
    /// A frame reaches the end of a connection with a bandwidth.
    Transmitted(ConnectionId, Vec<u8>),
    /// The answer to a ping reaches its beginning.
    Pong(ConnectionId),
    /// A transaction is durable.
    Commit { server: NodeId, incarnation: u64 },
    /// The state machine has done a task.
    Apply { server: NodeId, incarnation: u64 },
    /// A snapshot is written.
    Store { server: NodeId, incarnation: u64 },
    /// The transfer of a snapshot continues.
    Transfer(u64),
    /// The time is over within which a client's request must be answered.
    Deadline { server: NodeId, incarnation: u64, exchange: ExchangeId },
}
