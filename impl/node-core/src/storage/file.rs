//! An open file, and its conversions from and to the storage of a redb database.

use std::fmt::Debug;
use std::io;

use redb::{BackendError, StorageBackend};

/// An open file.
pub type File = Box<dyn RandomAccessFile>;

/// The operations on an open file. Written data may be lost in a power loss until it is synced.
#[expect(clippy::len_without_is_empty, reason = "the names are those of `std::fs::File`")]
pub trait RandomAccessFile: Debug + Send + Sync + 'static {
    /// Returns the length in bytes.
    fn len(&self) -> io::Result<u64>;

    /// Fills `out` with the bytes at `offset`. It fails if the file ends before.
    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()>;

    /// Truncates the file, or extends it with zeros.
    fn set_len(&self, length: u64) -> io::Result<()>;

    /// Makes the contents and the length durable.
    fn sync_data(&self) -> io::Result<()>;

    /// Writes all of `data` at `offset`.
    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()>;
}

// Redb has files on a disk, for every operating system, and in memory.
impl<B: StorageBackend> RandomAccessFile for B {
    fn len(&self) -> io::Result<u64> {
        Ok(B::len(self)?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        Ok(B::read(self, offset, out)?)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        Ok(B::set_len(self, length)?)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(B::sync_data(self)?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        Ok(B::write(self, offset, data)?)
    }
}

/// Wraps a file for use with `redb::Builder::create_with_backend`.
pub fn redb_backend(file: File) -> impl StorageBackend {
    Backend(file)
}

#[derive(Debug)]
struct Backend(File);

impl StorageBackend for Backend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.read(offset, out)?)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        Ok(self.0.set_len(length)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write(offset, data)?)
    }
}
