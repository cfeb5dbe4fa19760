//! How far a server has come with a snapshot from its leader.

use std::sync::{Arc, Mutex};

use raft_core::Index;

use crate::threads::lock::Locked as _;
use crate::types::RestoreProgress;

/// The latest progress, for the threads that make it and the one that shows it.
#[derive(Clone, Debug, Default)]
pub struct SharedProgress(Arc<Mutex<RestoreProgress>>);

impl SharedProgress {
    pub(crate) fn note(
        &self,
        index: Index,
        total_bytes: u64,
        received_bytes: u64,
        restored_bytes: u64,
    ) {
        *self.0.locked() = RestoreProgress { index, total_bytes, received_bytes, restored_bytes };
    }

    /// Returns the progress, unless the state has reached the snapshot.
    pub fn beyond(&self, applied: Index) -> Option<RestoreProgress> {
        Some(*self.0.locked()).filter(|progress| progress.index > applied)
    }
}
