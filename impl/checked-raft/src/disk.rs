//! Traits and types for a state machine that is stored on disk.
//!
//! Implement [`StateMachine`] and [`Replicated`](crate::Replicated). Use [`decode`](crate::decode) for commands and
//! [`encode_answer`](crate::encode_answer) for answers. See `examples/queue` for an implementation on redb.

pub use raft_core::{Bytes, Entry, Index, Payload};
pub use raft_node::{SnapshotView, StateMachine, StateMachineError};
pub use raft_node_core::storage::directory::{Directory, File, RandomAccessFile};
pub use raft_node_core::storage::file::redb_backend;
/// The version of redb that [`redb_backend`] fits.
pub use redb;
