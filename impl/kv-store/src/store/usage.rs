//! How much room the state takes. The storage engine would have to read its whole file to say so.

use std::sync::{Arc, Mutex, MutexGuard};

use raft_core::Index;
use raft_node_core::threads::lock::Locked as _;
use redb::{ReadTransaction, ReadableTable as _, TableDefinition, TableError, WriteTransaction};

use super::page::PAGE;
use super::state::{DATA, Turnover, footprint};

/// The applied index at the last sync, with `bytes` and `peak` at that time. It is not part of the state. Earlier
/// releases ignore it, so it counts only if its index is that of the state.
const USAGE: TableDefinition<(), (u64, u64, u64)> = TableDefinition::new("usage");

/// What a store says about its size, and what its server says about the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The bytes of all keys and values in a snapshot.
    pub bytes: u64,
    /// The highest value of `bytes` since the file was made or compacted.
    pub peak: u64,
    /// A generous estimate of the bytes by which the changes since the last sync make the file grow.
    pub unsynced: u64,
    /// The applied index at the last sync. A kill brings the store back to it.
    pub synced: Index,
    /// Whether the next sync is to compact the file.
    pub wants_compaction: bool,
    /// Whether the disk has no room for a restored file beside the present one.
    pub lacks_room_for_two: bool,
}

/// A [`Usage`] for several threads. It does not keep the store open.
#[derive(Clone, Debug, Default)]
pub struct SharedUsage(Arc<Mutex<Usage>>);

impl SharedUsage {
    /// Locks it for reading or writing.
    pub fn lock(&self) -> MutexGuard<'_, Usage> {
        self.0.locked()
    }
}

impl Usage {
    /// Reads the usage of a state that reflects the log up to `applied`. Counts it if the file does not say it.
    pub(super) fn read(
        transaction: &ReadTransaction,
        applied: Index,
    ) -> Result<Usage, redb::Error> {
        let stored = match transaction.open_table(USAGE) {
            Err(TableError::TableDoesNotExist(_)) => None,
            table => table?.get(())?.map(|stored| stored.value()),
        };
        if let Some((_, bytes, peak)) = stored.filter(|(index, ..)| *index == applied.0) {
            return Ok(Usage { bytes, peak, synced: applied, ..Usage::default() });
        }
        let mut bytes = 0;
        for pair in transaction.open_table(DATA)?.iter()? {
            let (key, stored) = pair?;
            bytes += footprint(key.value(), stored.value());
        }
        Ok(Usage { bytes, peak: bytes, synced: applied, ..Usage::default() })
    }

    /// Commits a transaction with this usage in it.
    pub(super) fn commit(
        self,
        transaction: WriteTransaction,
        applied: Index,
    ) -> Result<(), redb::Error> {
        transaction.open_table(USAGE)?.insert((), (applied.0, self.bytes, self.peak))?;
        Ok(transaction.commit()?)
    }

    /// Counts what a number of entries have changed.
    pub(super) fn count(&mut self, entries: usize, Turnover { added, removed }: Turnover) {
        self.bytes = (self.bytes + added).saturating_sub(removed);
        self.peak = self.peak.max(self.bytes);
        // Pages have sizes that are powers of two, and a changed page is written to a new place.
        self.unsynced += 2 * added + (entries * PAGE) as u64;
    }

    pub(super) fn note_sync(&mut self, applied: Index) {
        (self.synced, self.unsynced) = (applied, 0);
    }

    pub(super) fn compacted(&mut self) {
        (self.peak, self.wants_compaction) = (self.bytes, false);
    }

    /// Begins again with a restored file.
    pub(super) fn restored(&mut self, bytes: u64) {
        (self.bytes, self.peak, self.unsynced) = (bytes, bytes, 2 * bytes);
    }
}
