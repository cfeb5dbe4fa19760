//! The reads that have their read index, and wait until this server has applied it.

use std::collections::BTreeSet;

use raft_core::Index;

use crate::types::QueueMap;

/// Each read index with the number of its call, which may have timed out since.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct WaitingReads(BTreeSet<(Index, u64)>);

impl WaitingReads {
    pub(super) fn add(&mut self, index: Index, number: u64) {
        self.0.insert((index, number));
    }

    /// Takes a read that may be served now.
    pub(super) fn pop_ready(&mut self, applied: Index) -> Option<(Index, u64)> {
        self.0.first().filter(|(index, _)| *index <= applied)?;
        self.0.pop_first()
    }

    /// Drops the reads that have timed out, once they are the majority. A lagging server would collect them forever.
    pub(super) fn prune<T>(&mut self, open: &QueueMap<T>) {
        if self.0.len() > 2 * open.len() {
            self.0.retain(|(_, number)| open.get(*number).is_some());
        }
    }
}
