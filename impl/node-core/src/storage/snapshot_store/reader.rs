//! Reads the file of a snapshot.

use std::io::{self, BufReader, Read};
use std::path::PathBuf;

use super::{CHUNK, SnapshotStore};
use crate::storage::directory::File;
use crate::storage::rate_limit::RateLimit;
use crate::storage::restore_progress::SharedProgress;
use crate::types::{SnapshotError, SnapshotName};

impl SnapshotStore {
    /// Opens a snapshot for reading.
    ///
    /// # Errors
    ///
    /// As for [`open`](SnapshotStore::open).
    pub fn read(&self, name: SnapshotName) -> Result<SnapshotReader, SnapshotError> {
        let contents = Contents { file: self.open(name)?, offset: 0, length: name.length };
        Ok(SnapshotReader {
            inner: BufReader::with_capacity(256 << 10, contents),
            path: self.directory.path(&name.to_string()),
            name,
            checksum: crc32fast::Hasher::new(),
            limit: None,
            progress: None,
        })
    }

    pub(super) fn read_uncached(
        &self,
        name: SnapshotName,
    ) -> Result<SnapshotReader, SnapshotError> {
        let (mut reader, text) = (self.read(name)?, name.to_string());
        reader.inner.get_mut().file =
            self.directory.open_uncached(&text).map_err(self.io(&text))?;
        Ok(reader)
    }

    /// Opens a snapshot whose reading counts as the progress of a restore.
    pub(crate) fn read_for_restore(
        &self,
        name: SnapshotName,
        paced: bool,
    ) -> Result<impl Read + use<>, SnapshotError> {
        let limit = if paced { self.limit().for_catching_up() } else { RateLimit::new(u64::MAX) };
        let progress = Some(self.progress.clone());
        // A state machine may read a few bytes at a time.
        Ok(BufReader::with_capacity(
            CHUNK,
            SnapshotReader { limit: Some(limit), progress, ..self.read(name)? },
        ))
    }
}

/// The contents of a file from an offset on.
#[derive(Debug)]
pub(super) struct Contents {
    pub(super) file: File,
    pub(super) offset: u64,
    pub(super) length: u64,
}

impl Read for Contents {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.length - self.offset).unwrap_or(usize::MAX);
        let wanted = buffer.len().min(left);
        self.file.read(self.offset, &mut buffer[..wanted])?;
        self.offset += wanted as u64;
        Ok(wanted)
    }
}

/// A reader of a snapshot, which compares the data with the name of the snapshot at the end.
#[derive(Debug)]
pub struct SnapshotReader {
    inner: BufReader<Contents>,
    path: PathBuf,
    name: SnapshotName,
    checksum: crc32fast::Hasher,
    limit: Option<RateLimit>,
    progress: Option<SharedProgress>,
}

impl Read for SnapshotReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.checksum.update(&buffer[..read]);
        if let Some(limit) = &mut self.limit {
            limit.passed += read as u64;
            if let Some(progress) = &self.progress {
                let SnapshotName { last_included, length, .. } = self.name;
                progress.note(last_included.index, length, length, limit.passed);
            }
            limit.wait();
        }
        Ok(read)
    }
}

impl SnapshotReader {
    /// Limits the speed to the least rate at which the store writes.
    #[must_use]
    pub fn paced(self, store: &SnapshotStore) -> SnapshotReader {
        SnapshotReader { limit: Some(RateLimit::new(store.rate)), ..self }
    }

    /// Compares the checksum of the data with the name. The snapshot must have been read
    /// completely.
    ///
    /// # Errors
    ///
    /// The checksum does not match.
    pub fn finish(self) -> Result<(), SnapshotError> {
        if self.checksum.finalize() == self.name.checksum {
            return Ok(());
        }
        let reason = "its checksum is another one".to_owned();
        Err(SnapshotError::Damaged { path: self.path, reason })
    }
}
