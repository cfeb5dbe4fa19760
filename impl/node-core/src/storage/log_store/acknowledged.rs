//! The file `acknowledged`, by which a start tells a torn last record from a damaged one.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use crate::storage::directory::RandomAccessFile;
use crate::threads::lock::Locked as _;

/// The number of the last acknowledged transaction, and its CRC-32.
const LENGTH: usize = 12;

/// Returns the number in the file, or none if the file is blank or damaged.
pub(super) fn read(file: &dyn RandomAccessFile) -> io::Result<Option<u64>> {
    let mut bytes = [0; LENGTH];
    if file.len()? < LENGTH as u64 {
        return Ok(None);
    }
    file.read(0, &mut bytes)?;
    let (number, checksum) = bytes.split_first_chunk().expect("it has twelve bytes");
    Ok((checksum == crc32fast::hash(number).to_le_bytes()).then(|| u64::from_le_bytes(*number)))
}

/// The open file. The log writes it after each transaction, and another thread can sync it without delaying the next.
#[derive(Debug)]
pub struct AcknowledgedFile {
    /// Locked only to clone or replace it.
    file: Mutex<Arc<dyn RandomAccessFile>>,
    is_unsynced: AtomicBool,
    /// Whether a sync has failed. Locked during a sync, so that no caller returns before an earlier one is done.
    has_failed: Mutex<bool>,
}

impl AcknowledgedFile {
    pub(super) fn new(file: Box<dyn RandomAccessFile>) -> Arc<AcknowledgedFile> {
        let (is_unsynced, has_failed) = Default::default();
        Arc::new(AcknowledgedFile { file: Mutex::new(file.into()), is_unsynced, has_failed })
    }

    fn file(&self) -> Arc<dyn RandomAccessFile> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn replace(&self, file: Box<dyn RandomAccessFile>) {
        *self.file.lock().unwrap_or_else(PoisonError::into_inner) = file.into();
    }

    /// Stores a number durably, whatever the file has contained.
    pub(super) fn reset(&self, number: u64) -> io::Result<()> {
        // `write` does not ask for the length, which would make Linux journal the time of each write.
        if self.file().len()? < LENGTH as u64 {
            self.file().set_len(LENGTH as u64)?;
        }
        self.write(number)?;
        self.sync()
    }

    pub(super) fn write(&self, number: u64) -> io::Result<()> {
        let number = number.to_le_bytes();
        let mut bytes = [0; LENGTH];
        bytes[..8].copy_from_slice(&number);
        bytes[8..].copy_from_slice(&crc32fast::hash(&number).to_le_bytes());
        self.file().write(0, &bytes)?;
        self.is_unsynced.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Makes the latest number durable. From then on, a start detects damage to any transaction up to it.
    ///
    /// # Errors
    ///
    /// This sync or an earlier one has failed.
    pub fn sync(&self) -> io::Result<()> {
        let mut has_failed = self.has_failed.locked();
        if *has_failed {
            return Err(io::Error::other("an earlier fsync of `acknowledged` has failed"));
        }
        if !self.is_unsynced.swap(false, Ordering::SeqCst) {
            return Ok(());
        }
        self.file().sync_data().inspect_err(|_| *has_failed = true)
    }
}
