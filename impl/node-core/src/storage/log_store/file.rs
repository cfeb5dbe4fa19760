//! One of the two files of a log.

use std::io;

use raft_core::{PersistentState, Write};
use serde::Serialize;

use super::error::LogStoreError;
use super::new_file::parts;
use super::record::{self, Body, FORMAT, Record, SECTOR};
use super::window::Window;
use crate::storage::directory::RandomAccessFile;
use crate::types::Identity;

#[derive(Debug)]
pub(super) struct File {
    pub(super) backend: Box<dyn RandomAccessFile>,
    pub(super) salt: u64,
    /// The offset of the next record.
    pub(super) end: u64,
    /// The length of the file.
    pub(super) length: u64,
    /// The minimum and maximum growth at a time.
    growth: (u64, u64),
}

/// Returns what `find` finds in the first record, if the file begins as a log of any layout.
pub(super) fn in_first_record<T>(
    backend: &dyn RandomAccessFile,
    find: impl FnOnce(&Record<'_>) -> Option<T>,
) -> io::Result<Option<T>> {
    let mut sector = [0; SECTOR];
    if backend.len()? < SECTOR as u64 {
        return Ok(None);
    }
    backend.read(0, &mut sector)?;
    Ok(record::read(&sector).as_ref().and_then(find))
}

/// Returns the version of the layout, if the file begins as a log.
pub(super) fn format(backend: &dyn RandomAccessFile) -> io::Result<Option<u32>> {
    Ok(in_first_record(backend, |start| Some(start.format()))?.flatten())
}

/// Returns the identity in the first record, if the file begins as a log in this layout.
pub(crate) fn owner(backend: &dyn RandomAccessFile) -> io::Result<Option<Identity>> {
    in_first_record(backend, |start| match start.body()? {
        Body::Start { format: FORMAT, identity, .. } => Some(identity),
        _ => None,
    })
}

/// Fails if a later transaction was `written` than can be `read`.
pub(super) fn check_nothing_is_lost(written: u64, read: u64) -> Result<(), LogStoreError> {
    if written > read {
        let what = format!(
            "transaction {written} was written, but the last readable transaction is {read}"
        );
        return Err(LogStoreError::Damaged(what));
    }
    Ok(())
}

pub(super) fn acknowledged_is_gone() -> LogStoreError {
    let what = "the file \"acknowledged\" is missing or corrupt, so the log cannot be verified as complete";
    LogStoreError::Damaged(what.to_owned())
}

/// The contents of a file.
#[derive(Debug)]
pub(super) struct FileContents {
    /// The bytes up to `end` that may not be durable: the last record, or all records of a former layout.
    doubtful: Vec<u8>,
    doubtful_from: usize,
    state: PersistentState,
    /// The offset of the first record that cannot be decoded.
    meaningless: Option<usize>,
    pub(super) identity: Identity,
    /// The number of the last transaction.
    pub(super) number: u64,
    pub(super) salt: u64,
    pub(super) end: usize,
    /// Whether the file has everything by itself: it is the very first file, or it has taken over.
    pub(super) complete: bool,
    /// Whether the file has all parts of the state with which it was begun.
    pub(super) has_parts: bool,
    /// Whether the beginning of one more transaction follows at `end`.
    pub(super) has_torn_tail: bool,
    /// The highest number of any record, including records after `end`.
    pub(super) highest: u64,
}

impl FileContents {
    /// Returns the state after the last transaction.
    pub(super) fn state(&self) -> Result<PersistentState, LogStoreError> {
        let Some(at) = self.meaningless else { return Ok(self.state.clone()) };
        let what = format!(
            "the record at byte {at} is intact, but this release cannot read it; run the one that wrote it"
        );
        Err(io::Error::new(io::ErrorKind::Unsupported, what).into())
    }
}

impl File {
    pub(super) fn new(backend: Box<dyn RandomAccessFile>, growth: (u64, u64)) -> io::Result<File> {
        let length = backend.len()?;
        Ok(File { backend, salt: 0, end: 0, length, growth })
    }

    /// Cuts the file, if it is longer than `max` bytes. A start reads all of it.
    pub(super) fn shrink(&mut self, max: u64) -> io::Result<()> {
        let max = max.next_multiple_of(SECTOR as u64);
        if self.length > max {
            self.backend.set_len(max)?;
            self.length = max;
        }
        Ok(())
    }

    /// Begins the file again at its start, with a new salt.
    pub(super) fn begin(&mut self, salt: u64) {
        (self.salt, self.end) = (salt, 0);
    }

    /// Adds a record. The record is durable after the next [`sync`](File::sync).
    pub(super) fn append(&mut self, number: u64, body: &impl Serialize) -> io::Result<()> {
        let bytes = record::encode(number, self.salt, body);
        let end = self.end + bytes.len() as u64;
        if end > self.length && bytes.len() as u64 >= self.growth.1 / 4 {
            // Zeros ahead of records of this size would double what the disk has to write.
            self.backend.set_len(end)?;
        } else {
            self.grow_for(bytes.len())?;
        }
        self.backend.write(self.end, &bytes)?;
        (self.end, self.length) = (end, self.length.max(end));
        Ok(())
    }

    /// Allocates the room for a next record of this size.
    pub(super) fn grow_for(&mut self, bytes: usize) -> io::Result<()> {
        let end = self.end + bytes as u64;
        if end > self.length {
            let growth = end.next_power_of_two().clamp(self.growth.0, self.growth.1);
            let grown = end.next_multiple_of(growth);
            self.backend.set_len(grown)?;
            // Linux caches a file in units as large as its writes, and goes through a whole unit at each sync.
            let piece = growth.min(32 << 10);
            let zeros = vec![0; usize::try_from(piece).unwrap_or(SECTOR)];
            let mut at = self.length;
            while at < grown {
                let part = (grown - at).min(piece);
                self.backend.write(at, &zeros[..usize::try_from(part).unwrap_or(SECTOR)])?;
                at += part;
            }
            self.length = grown;
        }
        Ok(())
    }

    /// Writes a whole state to a file that has just been begun, in parts of `part` bytes. The file is then ready to take over.
    pub(super) fn write_state(
        &mut self,
        number: u64,
        identity: &Identity,
        state: &PersistentState,
        part: usize,
    ) -> Result<(), LogStoreError> {
        let (identity, parts) = (identity.clone(), parts(state, part));
        let start = Body::Start { format: FORMAT, identity, parts: parts.len() as u64 };
        if record::encode(number, 0, &start).len() > SECTOR {
            return Err(LogStoreError::IdentityTooLong);
        }
        self.append(number, &start)?;
        self.sync()?;
        for part in parts {
            self.append(number, &Body::Writes(vec![part]))?;
        }
        self.grow_for(SECTOR)?;
        Ok(self.sync()?)
    }

    pub(super) fn take_over(&mut self, number: u64) -> io::Result<()> {
        self.append(number, &Body::TakesOver)?;
        self.sync()
    }

    /// Writes the last record again, as it was read, erases the sector behind it, and syncs both. In a former layout, it
    /// writes all records.
    pub(super) fn write_last_again(&self, contents: &FileContents) -> io::Result<()> {
        let FileContents { doubtful, doubtful_from, .. } = contents;
        self.backend.write(*doubtful_from as u64, doubtful)?;
        if (contents.end + SECTOR) as u64 <= self.length {
            // Also if it reads as blank: the sync of an earlier erasure may have failed.
            match self.backend.write(contents.end as u64, &[0; SECTOR]) {
                // The sector is a hole, which a full disk has left.
                Err(error)
                    if error.kind() == io::ErrorKind::StorageFull && !contents.has_torn_tail => {}
                written => written?,
            }
        }
        self.backend.sync_data()
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        self.backend.sync_data()
    }

    /// Returns whether nothing was ever written to the file.
    fn is_blank(&self) -> io::Result<bool> {
        Ok(Window::new(&*self.backend)?.bytes(0..usize::MAX)?.iter().all(|byte| *byte == 0))
    }

    /// Returns the number of the first record; none if the file is blank.
    pub(super) fn first_number(&self) -> Result<Option<u64>, LogStoreError> {
        let number = in_first_record(&*self.backend, |start| Some(start.number))?;
        // The first record fits into a sector, so a power loss cannot tear it.
        if number.is_none() && !self.is_blank()? {
            return Err(LogStoreError::Damaged("the log's first record is invalid".to_owned()));
        }
        Ok(number)
    }

    /// Reads the file. Returns none if it does not begin as a log.
    pub(super) fn read(&self) -> Result<Option<FileContents>, LogStoreError> {
        let writes = |record: &Record<'_>| match record.body()? {
            Body::Writes(writes) => Some(writes),
            Body::Start { .. } | Body::TakesOver => Some(Vec::new()),
        };
        self.read_as(FORMAT, writes, |start| match start.body()? {
            Body::Start { identity, parts, .. } => Some((identity, parts)),
            _ => None,
        })
    }

    /// Reads a file of a layout, in whose first record `decode` finds the identity and the number of parts.
    /// `writes` decodes the other records.
    pub(super) fn read_as(
        &self,
        format: u32,
        writes: impl Fn(&Record<'_>) -> Option<Vec<Write>>,
        decode: impl FnOnce(&Record<'_>) -> Option<(Identity, u64)>,
    ) -> Result<Option<FileContents>, LogStoreError> {
        let mut window = Window::new(&*self.backend)?;
        let Some(start) = window.record(0)? else { return Ok(None) };
        match start.format() {
            Some(found) if found == format => {}
            Some(other) => return Err(LogStoreError::Format(other)),
            None => return Ok(None),
        }
        let Some((identity, parts)) = decode(&start) else { return Ok(None) };
        let (mut number, salt) = (start.number, start.salt);
        let (mut end, mut read) = (start.size, 0);
        let (mut state, mut meaningless, mut doubtful_from) = (PersistentState::default(), None, 0);
        let mut complete = number == 0;
        while let Some(next) = window.record(end)? {
            let takes_over = next.takes_over();
            let expected = if read < parts || takes_over { number } else { number + 1 };
            if next.salt != salt || next.number != expected {
                break;
            }
            complete |= takes_over && read >= parts;
            number = next.number;
            match writes(&next).filter(|_| meaningless.is_none()) {
                Some(writes) => writes.iter().for_each(|write| state.write(write)),
                None => meaningless = meaningless.or(Some(end)),
            }
            if format == FORMAT {
                doubtful_from = end;
            }
            end += next.size;
            read += 1;
            window.forget_before(doubtful_from);
        }
        let doubtful = window.bytes(doubtful_from..end)?.to_vec();
        let has_torn_tail = record::resembles(window.bytes(end..end + SECTOR)?, number + 1, salt);
        // What is left of the file's former turn can be longer than the log.
        let mut highest = number;
        for place in (end..window.length()).step_by(SECTOR) {
            if record::has_salt(window.bytes(place..place + SECTOR)?, salt) {
                highest = highest.max(window.record(place)?.map_or(0, |found| found.number));
            }
            window.forget_before(place);
        }
        let has_parts = read >= parts;
        Ok(Some(FileContents {
            doubtful,
            doubtful_from,
            state,
            meaningless,
            identity,
            number,
            salt,
            end,
            complete,
            has_parts,
            has_torn_tail,
            highest,
        }))
    }
}
