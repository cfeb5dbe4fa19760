//! A file that says at which entries the state machine has failed.
//!
//! A state machine that fails in a batch does not say at which entry, and must not be called again. So the next start
//! applies those entries one by one. The note is also the evidence without which no recovery drops a command.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use raft_core::Index;

use super::directory::{Directory, File, read_small_file};
use super::{checksummed, shortage};

/// Releases up to 0.2.0 ignore this file. It is not synced: if it is lost or damaged, the next failure writes it again.
const FILE: &str = "failed-entries";

/// A note of the entries at which the state machine may have failed.
pub struct FailureNote {
    directory: Arc<dyn Directory>,
    /// Stays open, because a recovery writes it before each entry.
    file: Option<File>,
    /// The entries among which one has failed, and has not been applied since.
    pub suspects: Option<RangeInclusive<Index>>,
}

impl FailureNote {
    /// Reads the note. A missing or damaged one names no entries.
    pub fn open(directory: &Arc<dyn Directory>) -> FailureNote {
        let bytes = read_small_file(&**directory, FILE).unwrap_or_default();
        let suspects = checksummed::read(&mut &*bytes, "damaged").ok();
        FailureNote { directory: directory.clone(), file: None, suspects }
    }

    pub(crate) fn suspect(&mut self, entries: RangeInclusive<Index>) {
        if let Err(error) = self.write(&entries) {
            tracing::debug!(%error, "cannot record which entry the state machine is applying");
        }
        self.suspects = Some(entries);
    }

    /// Removes the note if the state has passed its entries.
    pub(crate) fn clear_up_to(&mut self, applied: Index) {
        if self.suspects.take_if(|it| *it.end() <= applied).is_some() {
            self.file = None;
            if let Err(error) = self.directory.remove(FILE).and_then(|()| self.directory.sync()) {
                tracing::warn!(
                    %error,
                    "cannot remove the file `{FILE}`; it is obsolete, and the server continues. \
                     Check the disk and the data directory's permissions"
                );
            }
        }
    }

    fn write(&mut self, entries: &RangeInclusive<Index>) -> io::Result<()> {
        let _optional = shortage::never_wait();
        let file = self.file.take().map_or_else(|| self.directory.create(FILE), Ok)?;
        self.file.insert(file).write(0, &checksummed::encode(entries)?)
    }
}
