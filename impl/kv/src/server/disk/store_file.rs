//! The file of the store, which grows without keeping clients waiting.
//!
//! The storage engine syncs its file whenever it makes it longer, in the middle of applying an entry and on all servers
//! at once. It needs only the new length to be durable, before a header names it. What counts after a crash is decided
//! by the header alone. So a sync that covers no write of the header makes the length durable, and the rest is put off
//! until just before the next such write.

use std::io;
use std::sync::{Arc, Mutex};

use raft_node_core::storage::directory::{File, RandomAccessFile};
use raft_node_core::threads::lock::Locked as _;

use super::writeback::Writeback;

/// The storage engine keeps its header in this many first bytes.
const HEADER: u64 = 4096;

#[derive(Debug)]
pub(crate) struct StoreFile {
    file: File,
    writeback: Arc<Writeback>,
    header: Mutex<Header>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Header {
    /// It was written since the last sync, perhaps by an earlier process.
    Written,
    Durable,
    /// It is durable, and a sync was put off until it is written again.
    AwaitsSync,
    /// A sync has failed. The engine may repeat a write of the header, and a second sync would report nothing.
    Failed,
}

impl Header {
    /// Returns the state before an operation, which counts as failed until it has set the next one.
    fn begin(&mut self) -> io::Result<Header> {
        match std::mem::replace(self, Header::Failed) {
            Header::Failed => {
                Err(io::Error::other("cannot use the store file after a failed fsync"))
            }
            before => Ok(before),
        }
    }
}

impl StoreFile {
    pub(crate) fn new(file: File, writeback: Arc<Writeback>) -> StoreFile {
        StoreFile { file, writeback, header: Mutex::new(Header::Written) }
    }

    fn sync_all(&self) -> io::Result<()> {
        self.writeback.prepare_sync()?;
        self.file.sync_data()
    }
}

impl RandomAccessFile for StoreFile {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, out)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut header = self.header.locked();
        let before = header.begin()?;
        *header = if before != Header::Written && self.writeback.sync_length()? {
            Header::AwaitsSync
        } else {
            self.sync_all()?;
            Header::Durable
        };
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        if offset >= HEADER {
            self.file.write(offset, data)?;
            self.writeback.note(offset, data.len());
            return Ok(());
        }
        let mut header = self.header.locked();
        if header.begin()? == Header::AwaitsSync {
            self.sync_all()?;
        }
        *header = Header::Written;
        self.file.write(offset, data)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use raft_node_core::storage::file::redb_backend;
    use redb::backends::FileBackend;
    use redb::{Builder, Durability, TableDefinition};

    use super::*;

    /// A file that notes what is done to it: `H`eader, `l`ength, `s`ync. A sync fails if the file is of odd length.
    #[derive(Debug)]
    struct Watched(FileBackend, Arc<Mutex<String>>);

    impl RandomAccessFile for Watched {
        fn len(&self) -> io::Result<u64> {
            self.0.len()
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
            self.0.read(offset, out)
        }

        fn set_len(&self, length: u64) -> io::Result<()> {
            self.1.lock().unwrap().push('l');
            self.0.set_len(length)
        }

        fn sync_data(&self) -> io::Result<()> {
            self.1.lock().unwrap().push('s');
            if self.len()?.is_multiple_of(2) {
                Ok(())
            } else {
                Err(io::Error::other("the disk fails"))
            }
        }

        fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
            self.1.lock().unwrap().extend((offset == 0).then_some('H'));
            self.0.write(offset, data)
        }
    }

    /// Returns a file, and a function that says what was done to it since the last call.
    fn watched() -> (StoreFile, impl Fn() -> String) {
        let (file, done) =
            (tempfile::NamedTempFile::new().unwrap(), Arc::<Mutex<String>>::default());
        let writeback = Writeback::start(file.path()).unwrap();
        let watched = Watched(FileBackend::new(file.into_file()), done.clone());
        (StoreFile::new(Box::new(watched), writeback), move || {
            std::mem::take(&mut *done.lock().unwrap())
        })
    }

    #[test]
    fn the_sync_of_a_growing_file_comes_before_the_next_header_and_that_of_a_commit_at_once() {
        let (file, done) = watched();
        let database = Builder::new().create_with_backend(redb_backend(Box::new(file))).unwrap();
        done();
        let mut transaction = database.begin_write().unwrap();
        transaction.set_durability(Durability::None).unwrap();
        let table = TableDefinition::<(), &[u8]>::new("table");
        transaction.open_table(table).unwrap().insert((), vec![0; 3 << 20].as_slice()).unwrap();
        transaction.commit().unwrap();
        assert_eq!(done(), "l");
        database.begin_write().unwrap().commit().unwrap();
        assert_eq!(done().trim_end_matches('l'), "sHs");
    }

    #[test]
    fn a_sync_that_was_put_off_and_fails_is_not_tried_again() {
        let (file, _) = watched();
        file.sync_data().unwrap();
        file.set_len(HEADER + 1).unwrap();
        file.sync_data().unwrap();
        assert!(file.write(0, b"header").is_err());
        file.set_len(HEADER).unwrap();
        assert!(file.write(0, b"header").is_err() && file.sync_data().is_err());
    }

    #[test]
    fn the_first_sync_covers_the_header_of_an_earlier_process() {
        let (file, done) = watched();
        file.set_len(HEADER).unwrap();
        file.sync_data().unwrap();
        assert_eq!(done(), "ls");
    }
}
