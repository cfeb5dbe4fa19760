//! Snapshots as files. A snapshot is written under a temporary name, synced, and then renamed. Its
//! final name describes its contents.
//!
//! The *handle* that raft-core carries is the name of the file. It consists of the position in the
//! log, the length and the checksum. So a file can be verified with its name alone, a follower
//! knows the length and checksum before it receives a file, and two servers that take the same
//! snapshot give it the same name.

mod reader;
mod upkeep;

use std::io::{self, BufWriter, Read, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use raft_core::{Index, LogPosition, Term};

use super::directory::{Directory, File, is_damage};
use super::partial_snapshots::{PARTS, Parts};
use super::rate_limit::{RateLimit, RateLimitedFile};
use super::restore_progress::SharedProgress;
use crate::threads::lock::Locked as _;
use crate::types::{Reopen, SnapshotView};
pub use crate::types::{SnapshotError, SnapshotName};
use reader::Contents;
pub use reader::SnapshotReader;

/// The number of bytes that are read at a time.
const CHUNK: usize = 256 << 10;

/// The name of the file of a snapshot that is being taken.
const TAKING: &str = "taking";

/// The prefix of the file name of a snapshot that is being received.
const INCOMING: &str = "incoming-";

impl SnapshotError {
    /// Returns whether a snapshot is missing or corrupt.
    pub fn is_damage(&self) -> bool {
        matches!(self, SnapshotError::Damaged { .. })
            || matches!(self, SnapshotError::Io { error, .. } if is_damage(error))
    }
}

/// A directory of snapshots.
#[derive(Clone, Debug)]
pub struct SnapshotStore {
    directory: Arc<dyn Directory>,
    /// The data directory around it, if that is known.
    data: Option<Arc<dyn Directory>>,
    /// The rate at which files are written, in bytes per second, unless the log needs a higher one.
    rate: u64,
    needed_rate: Arc<AtomicU64>,
    /// The progress of a restore from this store.
    pub progress: SharedProgress,
    parts: Arc<Mutex<Parts>>,
    /// The number of bytes that may still be written.
    allowed: Arc<AtomicU64>,
}

impl SnapshotStore {
    /// Creates a store for the snapshots in a directory. Files are written at a rate of `rate`
    /// bytes per second.
    pub fn new(directory: Arc<dyn Directory>, rate: u64) -> SnapshotStore {
        let allowed = Arc::new(u64::MAX.into());
        let (needed_rate, progress, parts) = Default::default();
        SnapshotStore { directory, data: None, rate, needed_rate, progress, parts, allowed }
    }

    /// Lets snapshots be written, received and restored at this rate at least, also those that are in progress.
    pub fn set_needed_rate(&self, rate: u64) {
        self.needed_rate.store(rate, Ordering::Relaxed);
    }

    fn limit(&self) -> RateLimit {
        RateLimit::at_least(self.rate, self.needed_rate.clone())
    }

    /// Limits what is written until the next call. A snapshot can be given up for lack of space, and a write of the
    /// log cannot, so snapshots must not take the last of it.
    pub fn allow(&self, bytes: u64) {
        self.allowed.store(bytes, Ordering::Relaxed);
    }

    /// Returns the size of all files, complete or not.
    ///
    /// # Errors
    ///
    /// The directory cannot be read.
    pub fn bytes(&self) -> io::Result<u64> {
        // A file may have been removed since it was listed.
        let length = |name: &String| self.directory.open(name).and_then(|file| file.len()).ok();
        Ok(self.directory.list()?.iter().filter_map(length).sum())
    }

    /// Writes a view durably to a file under its final name. A crash leaves either the complete
    /// file or a partial file that [`clean`](SnapshotStore::clean) removes.
    ///
    /// # Errors
    ///
    /// The state machine or the file system fails.
    pub fn store(
        &self,
        view: &dyn SnapshotView,
        term: Term,
    ) -> Result<SnapshotName, SnapshotError> {
        self.store_timed(view, term).map(|(name, _)| name)
    }

    /// Also returns the time that the view has taken to verify the file.
    pub fn store_timed(
        &self,
        view: &dyn SnapshotView,
        term: Term,
    ) -> Result<(SnapshotName, Duration), SnapshotError> {
        self.write_view(view, term).inspect_err(|_| {
            // If the removal fails as well, the first error is more useful.
            let _ = self.directory.remove(TAKING);
        })
    }

    fn write_view(
        &self,
        view: &dyn SnapshotView,
        term: Term,
    ) -> Result<(SnapshotName, Duration), SnapshotError> {
        let file = self.create(TAKING).map_err(self.io(TAKING))?;
        let mut out = BufWriter::with_capacity(256 << 10, self.paced(file, self.limit()));
        view.write_unverified(&mut out).map_err(|error| match out.get_ref().failure {
            Some(kind) => self.io(TAKING)(io::Error::new(kind, error)),
            None => SnapshotError::StateMachine(error),
        })?;
        let paced = out.into_inner().map_err(|error| self.io(TAKING)(error.into_error()))?;
        paced.file.sync_data().map_err(self.io(TAKING))?;
        let name = SnapshotName {
            last_included: LogPosition { term, index: view.index() },
            length: paced.length,
            checksum: paced.checksum.finalize(),
        };
        let open: Reopen<'_> = &|| {
            Ok(Box::new(Contents {
                file: self.directory.open(TAKING)?,
                offset: 0,
                length: name.length,
            }))
        };
        let began = Instant::now();
        view.verify_stored(open).map_err(SnapshotError::StateMachine)?;
        let verification = began.elapsed();
        self.publish(TAKING, name)?;
        Ok((name, verification))
    }

    fn paced(&self, file: File, limit: RateLimit) -> RateLimitedFile {
        RateLimitedFile::new(file, limit, self.allowed.clone())
    }

    fn publish(&self, part: &str, name: SnapshotName) -> Result<(), SnapshotError> {
        let name = name.to_string();
        self.directory.rename(part, &name).map_err(self.io(&name))?;
        self.sync_names()
    }

    /// Makes the names of the files durable.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn sync_names(&self) -> Result<(), SnapshotError> {
        self.directory.sync().map_err(self.io(""))
    }

    /// Reads a snapshot to the end and compares it with its name.
    ///
    /// # Errors
    ///
    /// The file is missing, damaged, or cannot be read.
    pub fn verify(&self, name: SnapshotName) -> Result<(), SnapshotError> {
        let mut data = self.read(name)?;
        io::copy(&mut data, &mut io::sink()).map_err(self.io(&name.to_string()))?;
        data.finish()
    }

    /// Opens the file of a snapshot. The file must exist and have the length in its name. The
    /// checksum is verified when the contents are used.
    ///
    /// # Errors
    ///
    /// The file cannot be opened, or has another length.
    pub fn open(&self, name: SnapshotName) -> Result<File, SnapshotError> {
        let text = name.to_string();
        let file = self.directory.open(&text).map_err(self.io(&text))?;
        let found = file.len().map_err(self.io(&text))?;
        if found == name.length {
            return Ok(file);
        }
        let reason = format!("the file has {found} bytes instead of {}", name.length);
        Err(SnapshotError::Damaged { path: self.directory.path(&text), reason })
    }

    /// Returns whether the snapshot is stored durably. If the file exists, its name is synced once
    /// more, because the process that renamed the file may have ended before its sync.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn has(&self, name: SnapshotName) -> Result<bool, SnapshotError> {
        if self.open(name).is_err() {
            return Ok(false);
        }
        self.directory.sync().map_err(self.io(&name.to_string()))?;
        Ok(true)
    }

    /// Removes all snapshots except this one and those with a higher index. A file that is open can
    /// still be read until it is closed.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn keep_only(&self, keep: SnapshotName) -> Result<(), SnapshotError> {
        self.remove_all(|file| {
            let name = file.parse::<SnapshotName>();
            name.is_ok_and(|name| {
                name != keep && name.last_included.index <= keep.last_included.index
            })
        })
    }

    /// Removes the files that a crash has left: a snapshot that was being taken, and snapshots that
    /// the log does not refer to. The file of a snapshot that was being received is kept, so that
    /// the transfer can continue.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn clean(&self, keep: Option<SnapshotName>) -> Result<(), SnapshotError> {
        self.clean_except(keep.as_slice())
    }

    pub(crate) fn clean_except(&self, keep: &[SnapshotName]) -> Result<(), SnapshotError> {
        self.remove_all(|file| {
            let ours = file.starts_with("snapshot-") || file == TAKING;
            ours && !file.parse().is_ok_and(|name| keep.contains(&name))
        })
    }

    /// Removes the same files, and returns them open. Closing them frees their space, which takes about half a second for a
    /// gigabyte.
    pub(crate) fn unlink_except(&self, keep: &[SnapshotName]) -> Result<Vec<File>, SnapshotError> {
        let names = self.directory.list().map_err(self.io(""))?;
        let files = names.iter().filter_map(|name| self.directory.open(name).ok()).collect();
        self.clean_except(keep).map(|()| files)
    }

    fn remove_all(&self, unwanted: impl Fn(&str) -> bool) -> Result<(), SnapshotError> {
        for file in self.directory.list().map_err(self.io(""))? {
            // Another thread may remove the same file.
            if unwanted(&file)
                && let Err(error) = self.directory.remove(&file)
                && error.kind() != io::ErrorKind::NotFound
            {
                return Err(self.io(&file)(error));
            }
        }
        Ok(())
    }

    /// Begins to receive a snapshot, or continues where a broken connection ended. The data that an
    /// earlier process received is written again: that process may have ended because the data
    /// could not be synced, and the data can be read nevertheless.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn receive(&self, name: SnapshotName) -> Result<Incoming, SnapshotError> {
        let part = format!("{INCOMING}{name}");
        let known = self.parts().take(&part);
        // It is in use from now on, however long the reading takes.
        self.parts().note(&part, 0, crc32fast::Hasher::new());
        let there = self.directory.contains(&part).map_err(self.io(&part))?;
        let opened = if there { self.directory.open(&part) } else { self.create(&part) };
        let mut file = opened.map_err(self.io(&part))?;
        let mut length = file.len().map_err(self.io(&part))?;
        if length > name.length {
            file = self.directory.create(&part).map_err(self.io(&part))?;
            length = 0;
        }
        self.make_room(&part, name.length - length)?;
        let (offset, mut checksum) =
            known.filter(|(known, _)| *known == length).unwrap_or_default();
        let mut contents = Contents { file, offset, length };
        let mut buffer = vec![0; usize::try_from(length).unwrap_or(CHUNK).min(CHUNK)];
        while contents.offset < length {
            let read = contents.read(&mut buffer).map_err(|error| self.give_up(&part, error))?;
            checksum.update(&buffer[..read]);
            let written = contents.file.write(contents.offset - read as u64, &buffer[..read]);
            written.map_err(|error| self.give_up(&part, error))?;
        }
        self.parts().note(&part, length, checksum.clone());
        let mut paced = self.paced(contents.file, self.limit().for_catching_up());
        (paced.checksum, paced.length) = (checksum, length);
        Ok(Incoming { store: self.clone(), name, part, paced })
    }

    /// Removes the parts of other snapshots: those that were not continued for longest if there are too many, and all
    /// if the `missing` bytes of this one need their space.
    fn make_room(&self, part: &str, missing: u64) -> Result<(), SnapshotError> {
        let fits = missing <= self.allowed.load(Ordering::Relaxed);
        let mut others = self.directory.list().map_err(self.io(""))?;
        others.retain(|file| file.starts_with(INCOMING) && file != part);
        others.sort_by_cached_key(|file| self.parts().rank(file));
        for file in others.iter().skip(if fits { PARTS - 1 } else { 0 }) {
            self.directory.remove(file).map_err(self.io(file))?;
        }
        if fits { Ok(()) } else { Err(self.io(part)(io::ErrorKind::StorageFull.into())) }
    }

    /// Removes the parts of snapshots that nobody will continue: the server has `applied` all that they cover, or
    /// nothing was added for `idle_timeout`.
    ///
    /// # Errors
    ///
    /// The file system fails.
    pub fn remove_abandoned(
        &self,
        applied: Index,
        idle_timeout: Duration,
    ) -> Result<(), SnapshotError> {
        self.remove_all(|file| {
            let Some(name) = file.strip_prefix(INCOMING) else { return false };
            name.parse().is_ok_and(|name: SnapshotName| name.last_included.index <= applied)
                || self.parts().unused_for(file) >= idle_timeout
        })
    }

    /// Removes a file that could not be written or synced. Its contents can be read, but may never
    /// reach the disk, and a later sync would not report that.
    fn give_up(&self, part: &str, error: io::Error) -> SnapshotError {
        self.parts().take(part);
        // If the removal fails as well, the first error is more useful.
        let _ = self.directory.remove(part);
        self.io(part)(error)
    }

    fn parts(&self) -> MutexGuard<'_, Parts> {
        self.parts.locked()
    }

    fn io(&self, name: &str) -> impl FnOnce(io::Error) -> SnapshotError + use<> {
        let path = self.directory.path(name);
        move |error| SnapshotError::Io { path, error }
    }
}

/// A snapshot that is being received.
#[derive(Debug)]
pub struct Incoming {
    store: SnapshotStore,
    name: SnapshotName,
    part: String,
    paced: RateLimitedFile,
}

impl Incoming {
    /// Returns the number of bytes that have been received.
    pub fn length(&self) -> u64 {
        self.paced.length
    }

    /// Adds the next bytes.
    ///
    /// # Errors
    ///
    /// The bytes are not the next ones, there are too many of them, or the file system fails.
    pub fn add(&mut self, offset: u64, data: &[u8]) -> Result<(), SnapshotError> {
        let end = self.paced.length.saturating_add(data.len() as u64);
        if offset != self.paced.length || end > self.name.length {
            let reason = format!(
                "unexpected snapshot chunk: bytes {offset} to {end}, with {} received so far",
                self.paced.length
            );
            let path = self.store.directory.path(&self.part);
            return Err(SnapshotError::Damaged { path, reason });
        }
        if data.len() as u64 > self.store.allowed.load(Ordering::Relaxed) {
            // Nothing was written, so the part is intact, and stays.
            return Err(self.store.io(&self.part)(io::ErrorKind::StorageFull.into()));
        }
        let added = self.paced.write_all(data);
        added.map_err(|error| self.store.give_up(&self.part, error))?;
        self.store.parts().note(&self.part, end, self.paced.checksum.clone());
        self.store.progress.note(self.name.last_included.index, self.name.length, end, 0);
        Ok(())
    }

    /// Makes the file durable and gives it its final name.
    ///
    /// # Errors
    ///
    /// The file does not match the name, or the file system fails. A file that does not match is
    /// removed, so that the next attempt begins at the start.
    pub fn finish(self) -> Result<(), SnapshotError> {
        let Incoming { store, name, part, paced } = self;
        if paced.length != name.length || paced.checksum.finalize() != name.checksum {
            store.directory.remove(&part).map_err(store.io(&part))?;
            let reason = "what arrived is not what was announced".to_owned();
            return Err(SnapshotError::Damaged { path: store.directory.path(&part), reason });
        }
        paced.file.sync_data().map_err(|error| store.give_up(&part, error))?;
        store.publish(&part, name)
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use crate::storage::directory::OsDirectory;

    #[test]
    fn an_unfinished_snapshot_is_removed_but_left_to_the_caller_to_close() {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join(TAKING), "a part").unwrap();
        let store = SnapshotStore::new(OsDirectory::at(home.path()).unwrap(), u64::MAX);
        let open = store.unlink_except(&[]).unwrap();
        assert!(!home.path().join(TAKING).exists());
        assert_eq!(open[0].len().unwrap(), 6);
    }
}
