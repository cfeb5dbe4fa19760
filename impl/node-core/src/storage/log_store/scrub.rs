//! Scrubbing: a running server reads its log from the disk, and rewrites a damaged file from memory.
//!
//! The files are opened again by their names, past the page cache. So a scrub sees what the next start would see.

use std::io::{self, ErrorKind};

use super::file::File;
use super::new_file::salt;
use super::window::Window;
use super::{Activity, LogStore, LogStoreError, acknowledged};
use crate::storage::directory::{Directory, RandomAccessFile, is_damage};
use crate::storage::{ACKNOWLEDGED_FILE, LOG_FILES};

/// The records that one file has. Later transactions leave them as they are, so they can be read without a lock.
#[derive(Clone, Copy, Debug)]
pub struct Extent {
    file: usize,
    salt: u64,
    /// Their length, in bytes.
    pub end: u64,
}

impl Extent {
    /// Reads the records as long as that `is_wanted`. Returns whether they are damaged.
    pub fn is_damaged(self, directory: &dyn Directory, is_wanted: &dyn Fn() -> bool) -> bool {
        let is_intact = |file: Box<dyn RandomAccessFile>| {
            let (mut window, mut at, mut number) = (Window::new(&*file)?, 0, None);
            while (at as u64) < self.end && is_wanted() {
                let Some(record) = window.record(at)?.filter(|it| it.salt == self.salt) else {
                    return Ok(false);
                };
                if number
                    .replace(record.number)
                    .is_some_and(|it| !(it..=it + 1).contains(&record.number))
                {
                    return Ok(false);
                }
                let size = record.size;
                window.forget_before(at);
                at += size;
            }
            Ok(true)
        };
        is_damaged(directory, LOG_FILES[self.file], is_intact)
    }
}

fn is_damaged(
    directory: &dyn Directory,
    name: &str,
    is_intact: impl FnOnce(Box<dyn RandomAccessFile>) -> io::Result<bool>,
) -> bool {
    directory
        .open_uncached(name)
        .and_then(is_intact)
        .map_or_else(|error| is_damage(&error), |it| !it)
}

/// Opens the file of a name, unless that is still the file which this process has locked.
fn reopen(directory: &dyn Directory, name: &str) -> io::Result<Option<Box<dyn RandomAccessFile>>> {
    match directory.open_alone(name) {
        Err(error) if error.kind() == ErrorKind::ResourceBusy => Ok(None),
        opened => opened.and_then(|file| directory.sync().map(|()| Some(file))),
    }
}

/// The files that a scrub has found damaged.
#[derive(Debug, Default)]
pub struct Scrubbed {
    /// Their names.
    pub files: Vec<&'static str>,
    /// Why they were not rewritten. The log can still be used, and a later scrub tries again.
    pub obstacle: Option<io::Error>,
}

impl LogStore {
    /// Returns what a scrub has to read first: the file in use, and the other one while it is being prepared.
    #[doc(hidden)]
    pub fn extents(&self) -> Vec<Extent> {
        let needed = (0..2).filter(|file| *file == self.active || self.checkpoint.is_some());
        needed
            .map(|file| Extent { file, salt: self.files[file].salt, end: self.files[file].end })
            .collect()
    }

    /// Completes a scrub: checks what else a start reads, and rewrites whatever is `damaged`. After a failed write or sync it
    /// does nothing, because the state in memory may then not be that of the disk.
    ///
    /// # Errors
    ///
    /// As for [`commit`](LogStore::commit).
    #[doc(hidden)]
    pub fn repair(
        &mut self,
        directory: &dyn Directory,
        damaged: &[Extent],
    ) -> Result<Scrubbed, LogStoreError> {
        if self.activity == Activity::Failed {
            return Ok(Scrubbed::default());
        }
        let (active, spare) = (LOG_FILES[self.active], LOG_FILES[1 - self.active]);
        // After a change of files, an extent may have been overwritten on purpose.
        let is_needed = |it: &&Extent| {
            self.extents().iter().any(|now| (now.file, now.salt) == (it.file, it.salt))
        };
        let has_damage = |file| damaged.iter().filter(is_needed).any(|it| it.file == file);
        let is_active_damaged = has_damage(self.active);
        let is_spare_damaged = has_damage(1 - self.active)
            || is_damaged(directory, spare, |file| match File::new(file, (0, 0))?.first_number() {
                Err(LogStoreError::Io(error)) => Err(error),
                begun => Ok(begun.is_ok()),
            });
        let is_current =
            |file: Box<dyn RandomAccessFile>| Ok(acknowledged::read(&*file)? == Some(self.number));
        let is_number_damaged = is_damaged(directory, ACKNOWLEDGED_FILE, is_current);
        let found = [
            (active, is_active_damaged),
            (spare, is_spare_damaged),
            (ACKNOWLEDGED_FILE, is_number_damaged),
        ];
        let files: Vec<_> = found.into_iter().filter(|it| it.1).map(|it| it.0).collect();
        if files.is_empty() {
            return Ok(Scrubbed::default());
        }
        self.activity = Activity::Failed;
        let obstacle = self.rewrite_files(directory, is_active_damaged)?;
        self.activity = Activity::Writing;
        Ok(Scrubbed { files, obstacle })
    }

    /// Returns an error that has done no harm, such as a full disk, as its result.
    fn rewrite_files(
        &mut self,
        directory: &dyn Directory,
        also_active: bool,
    ) -> Result<Option<io::Error>, LogStoreError> {
        match reopen(directory, ACKNOWLEDGED_FILE) {
            Ok(file) => file.into_iter().for_each(|it| self.acknowledged_file.replace(it)),
            Err(error) => return Ok(Some(error)),
        }
        self.acknowledged_file.reset(self.number)?;
        if let Err(error) = self.reopen_spare(directory) {
            return Ok(Some(error));
        }
        self.clear_spare()?;
        if !also_active {
            return Ok(None);
        }
        if let Some(error) = self.move_to_spare()? {
            return Ok(Some(error));
        }
        let obstacle = self.reopen_spare(directory).err();
        self.clear_spare()?;
        Ok(obstacle)
    }

    fn reopen_spare(&mut self, directory: &dyn Directory) -> io::Result<()> {
        if let Some(file) = reopen(directory, LOG_FILES[1 - self.active])? {
            self.files[1 - self.active] = File::new(file, self.sizes.growth)?;
        }
        Ok(())
    }

    /// Empties the file that is not in use, which gives up a change of files.
    pub(super) fn clear_spare(&mut self) -> io::Result<()> {
        self.checkpoint = None;
        let spare = &mut self.files[1 - self.active];
        spare.backend.set_len(0)?;
        (spare.length, spare.end) = (0, 0);
        spare.sync()
    }

    /// Writes the state in memory to the empty spare file, as one more transaction, and lets that file take over. Returns
    /// the error of a full disk as its result.
    pub(super) fn move_to_spare(&mut self) -> Result<Option<io::Error>, LogStoreError> {
        let (number, spare) = (self.number + 1, &mut self.files[1 - self.active]);
        spare.begin(salt(self.seed, number));
        match spare.write_state(number, &self.identity, &self.state, self.sizes.part) {
            Err(LogStoreError::Io(error))
                if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
            {
                self.clear_spare()?;
                return Ok(Some(error));
            }
            written => written?,
        }
        spare.take_over(number)?;
        (self.active, self.number) = (1 - self.active, number);
        self.acknowledged_file.reset(number)?;
        Ok(None)
    }
}
