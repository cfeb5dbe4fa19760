//! Reclaims the disk space that a log no longer needs.

use std::io::{self, ErrorKind};

use super::record::SECTOR;
use super::{Activity, LogStore, LogStoreError};

impl LogStore {
    /// Does a short step towards giving room back to the disk, and returns whether there is more to do. Does nothing
    /// if there was a transaction since the last call: transactions do the same as they go.
    ///
    /// # Errors
    ///
    /// As for [`commit`](LogStore::commit).
    pub fn reclaim_space(&mut self) -> Result<bool, LogStoreError> {
        match self.activity {
            Activity::Writing => self.activity = Activity::Reclaiming,
            Activity::Reclaiming => {
                self.activity = Activity::Failed;
                let has_more = self.reclaim_step()?;
                self.activity = if has_more { Activity::Reclaiming } else { Activity::Resting };
                return Ok(has_more);
            }
            Activity::Resting | Activity::Failed => {}
        }
        Ok(false)
    }

    /// Completes a change of files that is in progress, so that the next start does not read what was compacted.
    ///
    /// # Errors
    ///
    /// As for [`commit`](LogStore::commit).
    pub fn finish_checkpoint(&mut self) -> Result<(), LogStoreError> {
        while self.checkpoint.is_some() && self.activity != Activity::Failed {
            self.reclaim_space()?;
        }
        Ok(())
    }

    /// Prepares a clean stop, after which the next start detects damage to any transaction.
    ///
    /// # Errors
    ///
    /// As for [`commit`](LogStore::commit).
    #[doc(hidden)]
    pub fn close(&mut self) -> Result<(), LogStoreError> {
        self.acknowledged_file.sync()?;
        self.finish_checkpoint()
    }

    fn reclaim_step(&mut self) -> Result<bool, LogStoreError> {
        if self.checkpoint.is_some() {
            let active = self.active;
            self.continue_checkpoint(0)?;
            // A change of files that was given up is not begun again at once.
            return Ok(self.checkpoint.is_some() || self.active != active);
        }
        if self.trim_other(self.sizes.growth.0)? {
            return Ok(true);
        }
        // Behind its last record, the file in use has what is left of its former turn.
        let file = &mut self.files[self.active];
        file.shrink(file.end.next_multiple_of(self.sizes.growth.1))?;
        // A start tells by their first numbers which file was begun later, so these must differ.
        if self.files[self.active].first_number()? < Some(self.number) {
            self.begin_checkpoint(0)?;
        }
        Ok(self.checkpoint.is_some())
    }

    /// Returns the length that a busy log leaves to the file that is not in use: about that of its last turn. Writing a file
    /// that has to grow takes three times as long.
    pub(super) fn spare_length(&self) -> u64 {
        let used = self.files[1 - self.active].end;
        (used + used / 2).clamp(2 * self.sizes.worthwhile, self.sizes.max_spare())
    }

    /// Shortens the file that is not in use by a step towards `keep` bytes, and returns whether it was longer. A
    /// file system takes long to free much at once.
    pub(super) fn trim_other(&mut self, keep: u64) -> io::Result<bool> {
        let other = &mut self.files[1 - self.active];
        let before = other.length;
        other.shrink(
            before.saturating_sub(4 * self.sizes.part as u64).max(keep).max(SECTOR as u64),
        )?;
        Ok(other.length < before)
    }

    /// Frees the room of the file that is not in use if `error` says that the disk is full, and returns any other
    /// error. That gives up a change of files: nothing relies on the other file before it takes over.
    pub(super) fn free_other(&mut self, error: io::Error) -> Result<(), LogStoreError> {
        if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) {
            return Err(error.into());
        }
        self.checkpoint = None;
        let other = &mut self.files[1 - self.active];
        other.length = other.backend.len()?;
        Ok(other.shrink(SECTOR as u64)?)
    }
}
