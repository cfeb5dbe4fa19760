//! Traits and types for a state machine that is stored on disk.
//!
//! Implement [`StateMachine`] and [`Replicated`](crate::Replicated). Use [`decode`](crate::decode) for commands and
//! [`encode_answer`](crate::encode_answer) for answers. See `examples/queue` for an implementation on redb.

use std::io;

pub use raft_core::{Bytes, Entry, Index, Payload};
pub use raft_node::{SnapshotView, StateMachine, StateMachineError};
pub use raft_node_core::storage::directory::{Directory, File};
/// The version of redb that [`redb_backend`] fits.
pub use redb;
use redb::StorageBackend;

/// Wraps a file from a [`Directory`] for use with `redb::Builder::create_with_backend`.
pub fn redb_backend(file: File) -> impl StorageBackend {
    Backend(file)
}

#[derive(Debug)]
struct Backend(File);

impl StorageBackend for Backend {
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read(offset, out)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write(offset, data)
    }

    fn close(&self) -> io::Result<()> {
        self.0.close()
    }
}
