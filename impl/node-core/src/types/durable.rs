//! The report of a write that is on the disk.

use raft_core::Mark;

/// A proof that a write and all writes before it are durable. Only a log store can create it, after
/// it has made the write durable, so no caller can report a write too early.
#[derive(Debug)]
pub struct Durable(pub(crate) Mark);

impl Durable {
    /// Returns the mark of the write.
    pub fn mark(&self) -> Mark {
        self.0
    }
}
