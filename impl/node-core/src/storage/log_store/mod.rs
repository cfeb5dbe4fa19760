//! The write-ahead log: the durable storage of term, vote, log and snapshot base.
//!
//! A log file contains the sequence of [`Write`]s that raft-core issued. It has one record for each
//! durable transaction, which may contain many writes. Opening the log applies all writes again,
//! with the same function that the model checker's disk uses ([`PersistentState::write`]).
//!
//! A transaction is one contiguous write, to space that is already allocated, and one sync. A put
//! of a single client waits for it. For this reason the log is not stored in redb like the other
//! data: a transaction in redb writes several scattered pages, and takes longer.
//!
//! # Two files
//!
//! After a compaction, most of a file is no longer needed. Then the store begins the other file. It
//! first writes the current state to it, one part with each of the next transactions, so that none
//! of them waits long. Then it writes the transactions that came meanwhile. All of that is synced.
//! Then the store writes one more record, which states that this file takes over (`TakesOver`).
//! When that record is also synced, transactions go to this file and no longer to the first one.
//! That one is then shortened, step by step. It keeps its first record.
//!
//! At a start, the store opens the file that was begun later, if that file contains the `TakesOver`
//! record. Otherwise it opens the other file, which has all transactions until then. The last
//! transaction numbers of the two files do not matter for this choice.
//!
//! # After a failed sync
//!
//! After a failed sync, the data can be read as if it had been written, but may never reach the
//! disk: the operating system marks the pages as clean (Rebello et al., *Can Applications Recover
//! from fsync Failures?*, 2020). The store stops then. But the next process can read data that the
//! last process has not made durable. So at a start, the store makes all data durable that it
//! relies on, before anything else uses the data.
//!
//! The only such data is the last record of the file that the store opens:
//!
//! - *Everything before the last record is durable.* A record is written only after the sync of the
//!   earlier records in its file has succeeded. A transaction is written after the sync of the
//!   transaction before it. The `TakesOver` record is written after the sync of all parts and
//!   transactions that it covers. The first transaction after the `TakesOver` record is written
//!   after the sync of that record. The process that writes a record has either seen this sync
//!   succeed, or is a new process that has written and synced the last record that it found. So if
//!   a record can be read, durable or not, everything before it is durable. (Between the beginning
//!   of a file and its `TakesOver` record, one sync covers several records. A file in this state is
//!   never opened.)
//! - *Writing the last record again is harmless.* It has the same bytes. If the record was
//!   acknowledged, it is durable, and a torn write does not change it. If it was not acknowledged,
//!   nothing relies on it before its sync has succeeded. If a start fails or is interrupted here,
//!   the next start finds the same situation.
//! - *No later start opens the other file instead.* If the later file has taken over, its
//!   `TakesOver` record is durable when the start is complete. The other file was begun earlier,
//!   whatever its contents are. If the later file has not taken over, its `TakesOver` record was
//!   never written or was lost. A lost record is neither in the cache nor on the disk, and cannot
//!   come back. The later file is begun again, in place, with a new salt.
//! - *Beginning a file again loses nothing.* A file is begun only when every start would open the
//!   other file. Its first record fits into a sector, so a power loss leaves either the new first
//!   record or the old contents. The old contents begin earlier than the file that is opened. If a
//!   start finds only the first record of the very first file, the log has no transactions.
//! - *The store does not rely on the length of a file.* If the growth of a file was lost, writing
//!   the last record again extends the file as far as necessary.
//! - *The file `acknowledged` exists and is valid.* It is created and synced before the first record of a log
//!   is written. Later it is only overwritten, within a sector, by the number of a durable
//!   transaction. So it may be behind the log, but not ahead of it.
//!
//! # Torn or damaged?
//!
//! An incomplete record may have been cut short by a power loss. Then it was never acknowledged,
//! and is ignored. But it may also have been damaged later. Then ignoring it would lose
//! acknowledged data. The record counts as damaged if a later record follows it in either file, or
//! if its number is not higher than the number in the file `acknowledged`. That file holds the
//! number of the last acknowledged transaction, and is written after each sync of the log.
//!
//! A power loss can revert `acknowledged` to its last sync. Damage to the transactions since then looks like a torn write.
//! So the file is synced at every start, before anything is deleted because of a transaction, and whenever the store's
//! owner asks. A *strict* store syncs it with each transaction, which leaves no such window.
//!
//! A start erases the first sector of a torn record. Otherwise a later torn write could complete that record.

mod acknowledged;
mod error;
mod file;
#[cfg(any(test, feature = "test-util"))]
pub mod for_tests;
mod format_2;
mod new_file;
mod reclaim;
mod record;
pub mod salvage;
mod scrub;
mod stored_writes;
#[cfg(test)]
mod sync_tests;
mod window;

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use raft_core::{LogWrite, Mark, PersistentState, Write};

use crate::storage::directory::RandomAccessFile;

#[doc(hidden)]
pub use acknowledged::AcknowledgedFile;
pub use error::LogStoreError;
pub(crate) use file::owner;
use file::{File, FileContents};
pub use new_file::Sizes;
use new_file::{entry_bytes, parts, salt};
use record::{Body, FORMAT, SECTOR};

pub use crate::types::{Durable, Identity};
#[doc(hidden)]
pub use scrub::{Extent, Scrubbed};

/// The files of a log.
#[derive(Debug)]
pub struct Files {
    /// The two files that the store uses in turn.
    pub logs: [Box<dyn RandomAccessFile>; 2],
    /// The file `acknowledged`, which has the number of the last acknowledged transaction.
    pub witness: Box<dyn RandomAccessFile>,
}

/// A log on a disk. After an error the contents of the disk are unknown, and the store must not be
/// used again (a failed fsync may have dropped the pages that it did not write).
#[derive(Debug)]
pub struct LogStore {
    files: [File; 2],
    /// The number of the file that is in use.
    active: usize,
    acknowledged_file: Arc<AcknowledgedFile>,
    is_strict: bool,
    identity: Identity,
    /// The seed of the salts, which must not be predictable.
    seed: u64,
    sizes: Sizes,
    /// The state on the disk. Its entries share their bytes with the node's entries.
    state: PersistentState,
    /// The number of the last transaction.
    number: u64,
    activity: Activity,
    checkpoint: Option<Checkpoint>,
}

/// What a log has done last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Activity {
    Writing,
    Reclaiming,
    Resting,
    /// An operation did not come to its end. Another thread may not know that yet, and must write nothing.
    Failed,
}

/// The progress of the other file until it takes over.
#[derive(Debug)]
struct Checkpoint {
    number: u64,
    parts: VecDeque<Write>,
    since: VecDeque<(u64, Vec<Write>)>,
}

/// Checks that a file of a log belongs to the wanted server, and changes nothing.
/// [`LogStore::open`] detects all other faults of the file.
///
/// # Errors
///
/// The file belongs to another server, has an unknown layout, or cannot be read.
pub fn check_identity(file: &dyn RandomAccessFile, wanted: &Identity) -> Result<(), LogStoreError> {
    let found = match file::format(file)? {
        None | Some(FORMAT) => file::owner(file)?,
        Some(format_2::VERSION) => format_2::owner(file, wanted)?,
        Some(other) => return Err(LogStoreError::Format(other)),
    };
    found.map_or(Ok(()), |found| found.check(wanted))
}

/// Returns whether a file of a log has no first record.
pub(crate) fn is_unbegun(file: &dyn RandomAccessFile) -> bool {
    matches!(file::format(file), Ok(None))
}

/// Returns whether a file has log format 2, which has to be converted.
pub fn is_first_layout(file: &dyn RandomAccessFile) -> bool {
    matches!(file::format(file), Ok(Some(format_2::VERSION)))
}

impl LogStore {
    /// Opens the log, or creates an empty one, and reads all of it. `wanted` is the identity that
    /// the log must have. The disk name in `wanted` is used only for a new log. `seed` is a fresh
    /// random number.
    ///
    /// A transaction that was cut short by a crash or a power loss has no effect. If anything that
    /// was ever reported durable is missing, this fails.
    ///
    /// # Errors
    ///
    /// The log is in use, belongs to another server, is damaged, or cannot be read.
    pub fn open(
        files: Files,
        wanted: &Identity,
        seed: u64,
        sizes: Sizes,
    ) -> Result<(LogStore, PersistentState), LogStoreError> {
        let recorded = acknowledged::read(&*files.witness)?;
        let acknowledged_file = AcknowledgedFile::new(files.witness);
        let [first, second] = files.logs;
        let mut files = [File::new(first, sizes.growth)?, File::new(second, sizes.growth)?];
        let acknowledged = recorded.unwrap_or(0);
        format_2::convert(&mut files, recorded, wanted, seed, sizes)?;
        let found = find_active(&files)?;

        let (number, highest) =
            found.as_ref().map_or((0, 0), |found| (found.contents.number, found.highest));
        file::check_nothing_is_lost(acknowledged.max(highest), number)?;
        let Some(Found { active, contents, .. }) = found else {
            return LogStore::new(files, acknowledged_file, wanted.clone(), seed, sizes).create();
        };
        recorded.ok_or_else(file::acknowledged_is_gone)?;
        let identity = contents.identity.clone();
        identity.check(wanted)?;
        let state = contents.state()?;
        (files[active].salt, files[active].end) = (contents.salt, contents.end as u64);
        files[active].write_last_again(&contents)?;
        acknowledged_file.reset(number)?;
        if contents.has_torn_tail {
            tracing::warn!(
                file = super::LOG_FILES[active],
                offset = contents.end,
                last_index = %state.log.last_index(),
                "discarded an incomplete record at the end of the log, which a crash or power \
                 loss leaves; startup continues. If neither happened, check the disk"
            );
        }
        let empty = LogStore::new(files, acknowledged_file, identity, seed, sizes);
        Ok((LogStore { active, state: state.clone(), number, ..empty }, state))
    }

    fn new(
        files: [File; 2],
        acknowledged_file: Arc<AcknowledgedFile>,
        identity: Identity,
        seed: u64,
        sizes: Sizes,
    ) -> LogStore {
        LogStore {
            files,
            active: 0,
            acknowledged_file,
            is_strict: false,
            identity,
            seed,
            sizes,
            state: PersistentState::default(),
            number: 0,
            activity: Activity::Writing,
            checkpoint: None,
        }
    }

    fn create(mut self) -> Result<(LogStore, PersistentState), LogStoreError> {
        let start = |parts| Body::Start { format: FORMAT, identity: self.identity.clone(), parts };
        if record::encode(0, 0, &start(u64::MAX)).len() > SECTOR {
            return Err(LogStoreError::IdentityTooLong);
        }
        // From here on this file exists. It fits into one sector, so that no power loss tears it.
        self.acknowledged_file.reset(0)?;
        self.files[0].begin(salt(self.seed, 0));
        self.files[0].append(0, &start(0))?;
        self.files[0].sync()?;
        Ok((self, PersistentState::default()))
    }

    /// Makes each transaction wait for a second sync, that of the file `acknowledged`.
    #[doc(hidden)]
    pub fn set_strict(&mut self, is_strict: bool) {
        self.is_strict = is_strict;
    }

    /// Returns the file that the owner of a store has to sync regularly, unless the store is strict.
    #[doc(hidden)]
    pub fn acknowledged_file(&self) -> Arc<AcknowledgedFile> {
        self.acknowledged_file.clone()
    }

    /// Returns the identity on the disk.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// [Commits](LogStore::commit) all writes up to this one that are not durable yet.
    ///
    /// # Errors
    ///
    /// As for [`commit`](LogStore::commit).
    pub fn commit_up_to(
        &mut self,
        mark: Mark,
        writes: Vec<Write>,
    ) -> Result<Durable, LogStoreError> {
        self.commit(writes)?;
        Ok(Durable(mark))
    }

    /// Makes writes durable, in order, all of them or none. When this returns, they are durable.
    ///
    /// # Errors
    ///
    /// The disk failed. Its contents are unknown now.
    pub fn commit(&mut self, writes: Vec<Write>) -> Result<(), LogStoreError> {
        if std::mem::replace(&mut self.activity, Activity::Failed) == Activity::Failed {
            return Err(io::Error::other("an earlier write to the log failed").into());
        }
        self.write_transaction(writes)?;
        self.activity = Activity::Writing;
        Ok(())
    }

    fn write_transaction(&mut self, writes: Vec<Write>) -> Result<(), LogStoreError> {
        let number = self.number + 1;
        let body = Body::Writes(writes);
        let before = self.files[self.active].end;
        if let Err(error) = self.files[self.active].append(number, &body) {
            // A failed write, unlike a failed sync, can be repeated.
            self.free_other(error)?;
            self.files[self.active].append(number, &body)?;
        }
        let file = &self.files[self.active];
        file.sync()?;
        let written = file.end - before;
        self.number = number;
        self.acknowledged_file.write(number)?;

        let Body::Writes(writes) = body else { return Ok(()) };
        for write in &writes {
            self.state.write(write);
        }
        let compacts =
            |write: &Write| matches!(write.log, Some(LogWrite::Compact(_) | LogWrite::Install(_)));
        // The former snapshot is deleted after a compaction.
        if self.is_strict || writes.iter().any(compacts) {
            self.acknowledged_file.sync()?;
        }
        if let Some(checkpoint) = &mut self.checkpoint {
            checkpoint.since.push_back((number, writes));
            self.continue_checkpoint(written)?;
        } else if writes.iter().any(compacts) {
            self.begin_checkpoint(self.sizes.max_spare())?;
        } else {
            self.trim_other(self.spare_length())?;
        }
        Ok(())
    }

    /// Begins the other file, if the current one is twice as long as its live entries. Those have to be copied, which
    /// takes bandwidth from a busy log. So a file of less than `patience` bytes has to be four times as long.
    fn begin_checkpoint(&mut self, patience: u64) -> Result<(), LogStoreError> {
        let live: usize = self.state.log.entries().iter().map(entry_bytes).sum();
        let end = self.files[self.active].end;
        if end < self.sizes.worthwhile || end < patience.clamp(2 * live as u64, 4 * live as u64) {
            return Ok(());
        }
        let (number, parts) = (self.number, parts(&self.state, self.sizes.part));
        let identity = self.identity.clone();
        let start = Body::Start { format: FORMAT, identity, parts: parts.len() as u64 };
        let (salt, spare) = (salt(self.seed, number), self.spare_length());
        let other = &mut self.files[1 - self.active];
        other.shrink(spare.max(4 * live as u64))?;
        other.begin(salt);
        if let Err(error) = other.append(number, &start) {
            return self.free_other(error);
        }
        other.sync()?;
        self.checkpoint = Some(Checkpoint { number, parts, since: VecDeque::new() });
        Ok(())
    }

    /// Writes the next part of the other file, and lets this file take over when it has everything. `written` is
    /// the size of the transaction that was just written.
    fn continue_checkpoint(&mut self, written: u64) -> Result<(), LogStoreError> {
        let other = &mut self.files[1 - self.active];
        let Some(checkpoint) = &mut self.checkpoint else { return Ok(()) };
        let limit = other.end + self.sizes.copied_after(written);
        while other.end < limit {
            let appended = if let Some(part) = checkpoint.parts.pop_front() {
                other.append(checkpoint.number, &Body::Writes(vec![part]))
            } else if let Some((number, writes)) = checkpoint.since.pop_front() {
                other.append(number, &Body::Writes(writes))
            } else {
                break;
            };
            if let Err(error) = appended {
                return self.free_other(error);
            }
        }
        // Once `TakesOver` may be written, the change cannot be given up. So it gets its room before.
        if let Err(error) = other.grow_for(SECTOR) {
            return self.free_other(error);
        }
        other.sync()?;
        if checkpoint.parts.is_empty() && checkpoint.since.is_empty() {
            other.take_over(self.number)?;
            // The former file is shortened from now on.
            self.acknowledged_file.sync()?;
            self.active = 1 - self.active;
            self.checkpoint = None;
        }
        Ok(())
    }

    /// Reads the log again, as a start does.
    ///
    /// # Errors
    ///
    /// As for [`open`](LogStore::open).
    pub fn read(&self) -> Result<PersistentState, LogStoreError> {
        let contents = self.files[self.active].read()?;
        let contents =
            contents.ok_or_else(|| LogStoreError::Damaged("not a Raft log file".to_owned()))?;
        contents.state()
    }
}

/// The file to open.
struct Found {
    active: usize,
    contents: FileContents,
    /// The highest number of a record in the files that were read.
    highest: u64,
}

/// Finds the file that has everything: the one that was begun later if it has taken over, and
/// otherwise the other one. Returns none if neither file was ever written.
fn find_active(files: &[File; 2]) -> Result<Option<Found>, LogStoreError> {
    let begun = [files[0].first_number()?, files[1].first_number()?];
    if begun == [None, None] {
        return Ok(None);
    }
    let mut highest = 0;
    for active in if begun[1] > begun[0] { [1, 0] } else { [0, 1] } {
        let Some(contents) = files[active].read()? else { continue };
        highest = highest.max(contents.highest);
        if contents.complete {
            return Ok(Some(Found { active, contents, highest }));
        }
    }
    Err(LogStoreError::Damaged(
        "one log file ends within its initial state, and the other is incomplete too".to_owned(),
    ))
}
