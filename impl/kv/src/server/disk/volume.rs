//! The data directory of a running server: it keeps spare room, and knows how far a start has read.
//!
//! Another program can fill the disk at any moment. The log and the store then still have to write: for what is
//! committed, for elections, and for the deletes that make room. So a ballast file, `spare`, holds room for them. When
//! one of their writes finds the disk full, that file is shortened, and the write is repeated. A sync never is.

use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Instant;

use raft_node::Locked as _;
use raft_node::storage::SNAPSHOT_DIRECTORY;
use raft_node::storage::directory::{Directory, File};
use redb::StorageBackend;
use rustix::fs::{FallocateFlags, fallocate};

use super::store_file::StoreFile;
use super::writeback::Writeback;

/// The directory of the key-value store inside the data directory.
pub(crate) const STORE_DIRECTORY: &str = "kv";

const SPARE_FILE: &str = "spare";

/// The bytes of spare room that are given up at a time. Whatever is left of them, another program may take.
const STEP: u64 = 256 << 10;

/// What the files of a data directory share.
#[derive(Debug)]
pub(crate) struct Volume {
    /// The file with the spare room. Its length changes only under this lock.
    spare: Mutex<PathBuf>,
    read: AtomicU64,
    /// The last [`Part`] of which a file was read.
    reached: AtomicU8,
    /// Since when the start has been waiting for other servers, if it does.
    waiting: Mutex<Option<Instant>>,
    /// That of the store's newest file.
    writeback: Mutex<Weak<Writeback>>,
}

/// The parts of the data, in the order in which a start reads them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Store,
    Log,
    Snapshots,
}

impl Volume {
    pub(crate) fn new(data: &Path) -> Arc<Volume> {
        let spare = Mutex::new(data.join(SPARE_FILE));
        Arc::new(Volume {
            spare,
            read: AtomicU64::new(0),
            reached: AtomicU8::new(0),
            waiting: Mutex::default(),
            writeback: Mutex::default(),
        })
    }

    /// Returns the data directory, with its files on this volume.
    pub(crate) fn around(self: &Arc<Volume>, data: Arc<dyn Directory>) -> Arc<dyn Directory> {
        Arc::new(OnVolume { inner: data, volume: self.clone(), part: Part::Log })
    }

    /// Returns what writes the changes of the store to the disk, while the store is open.
    pub(crate) fn writeback(&self) -> Option<Arc<Writeback>> {
        self.writeback.locked().upgrade()
    }

    /// Runs the step of a start that waits for other servers. Its time counts as progress.
    pub(crate) fn await_founders<T>(&self, agree: impl FnOnce() -> T) -> T {
        let set = |since| *self.waiting.locked() = since;
        set(Some(Instant::now()));
        let agreed = agree();
        set(None);
        agreed
    }

    /// Says how far the start is.
    pub(crate) fn progress(&self) -> String {
        let waiting = *self.waiting.locked();
        if let Some(seconds @ 1..) = waiting.map(|since| since.elapsed().as_secs()) {
            return format!(
                "starting: restoring the backup with a majority of the founders, for {seconds} s"
            );
        }
        let steps = ["opening the store", "reading the log", "loading the snapshot"];
        let step = steps[usize::from(self.reached.load(Ordering::Relaxed))];
        format!("starting: {step}, {} KiB read", self.read.load(Ordering::Relaxed) >> 10)
    }

    /// Brings the spare room as near to `wanted` bytes as `free` bytes allow. Returns how many were missing before.
    pub(crate) fn keep_spare(&self, wanted: u64, free: u64) -> io::Result<u64> {
        let path = self.spare.locked();
        let held = fs::metadata(&*path).map_or(0, |file| file.len());
        // What was just given up is left for the write that needs it.
        let length = wanted.min(held + free.saturating_sub(16 * STEP));
        let open =
            || OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&*path);
        if length > held {
            fallocate(open()?, FallocateFlags::empty(), 0, length)?;
        } else if length < held {
            open()?.set_len(length)?;
        }
        Ok(wanted.saturating_sub(held))
    }

    /// Gives up a part of the spare room. Returns false if there is no more than `kept`.
    fn release(&self, kept: u64) -> io::Result<bool> {
        let path = self.spare.locked();
        let file = OpenOptions::new().write(true).open(&*path)?;
        let held = file.metadata()?.len();
        if held > kept {
            file.set_len(held.saturating_sub(STEP))?;
        }
        Ok(held > kept)
    }
}

/// A directory or a file of a [`Volume`].
#[derive(Debug)]
struct OnVolume<T> {
    inner: T,
    volume: Arc<Volume>,
    part: Part,
}

impl<T> OnVolume<T> {
    /// Repeats an operation while it finds the disk full and there is spare room.
    fn with_room<R>(&self, operation: impl Fn(&T) -> io::Result<R>) -> io::Result<R> {
        let kept = match self.part {
            Part::Store => 0,
            // A change of the log's files takes all that it gets before it gives up. The store writes meanwhile.
            Part::Log => 8 * STEP,
            Part::Snapshots => u64::MAX,
        };
        loop {
            match operation(&self.inner) {
                Err(error)
                    if matches!(
                        error.kind(),
                        ErrorKind::StorageFull | ErrorKind::QuotaExceeded
                    ) && self.volume.release(kept).unwrap_or(false) => {}
                result => return result,
            }
        }
    }

    fn file(&self, open: impl Fn(&T) -> io::Result<File>) -> io::Result<File> {
        Ok(Box::new(OnVolume {
            inner: self.with_room(open)?,
            volume: self.volume.clone(),
            part: self.part,
        }))
    }
}

impl Directory for OnVolume<Arc<dyn Directory>> {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        let file = self.file(|directory| directory.open_alone(name))?;
        if self.part != Part::Store {
            return Ok(file);
        }
        let writeback = Writeback::start(&self.path(name))?;
        *self.volume.writeback.locked() = Arc::downgrade(&writeback);
        Ok(Box::new(StoreFile::new(file, writeback)))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        self.file(|directory| directory.open(name))
    }

    fn create(&self, name: &str) -> io::Result<File> {
        self.file(|directory| directory.create(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.with_room(|directory| directory.rename(from, to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn contains(&self, name: &str) -> io::Result<bool> {
        self.inner.contains(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }

    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        let inner = self.with_room(|directory| directory.make_directory(name))?;
        let part = match name {
            STORE_DIRECTORY => Part::Store,
            SNAPSHOT_DIRECTORY => Part::Snapshots,
            _ => self.part,
        };
        Ok(Arc::new(OnVolume { inner, volume: self.volume.clone(), part }))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.inner.path(name)
    }
}

impl StorageBackend for OnVolume<File> {
    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.volume.reached.fetch_max(self.part as u8, Ordering::Relaxed);
        self.inner.read(offset, out)?;
        self.volume.read.fetch_add(out.len() as u64, Ordering::Relaxed);
        Ok(())
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.with_room(|file| file.set_len(length))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.with_room(|file| file.write(offset, data))
    }

    fn close(&self) -> io::Result<()> {
        self.inner.close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes `steps` to a full disk with twelve steps of spare room. Returns whether that succeeds, and what is left.
    fn write_to_full_disk(part: Part, steps: u64) -> (bool, u64) {
        let data = tempfile::tempdir().unwrap();
        let volume = Volume::new(data.path());
        volume.keep_spare(12 * STEP, 1 << 30).unwrap();
        let left = || fs::metadata(data.path().join(SPARE_FILE)).unwrap().len() / STEP;
        let write =
            |(): &()| if 12 - left() < steps { Err(ErrorKind::StorageFull.into()) } else { Ok(()) };
        (OnVolume { inner: (), volume, part }.with_room(write).is_ok(), left())
    }

    #[test]
    fn a_write_to_a_full_disk_gets_as_much_spare_room_as_it_needs() {
        assert_eq!(write_to_full_disk(Part::Log, 3), (true, 9));
        assert_eq!(write_to_full_disk(Part::Log, 5), (false, 8));
        assert_eq!(write_to_full_disk(Part::Store, 13), (false, 0));
    }

    #[test]
    fn a_snapshot_gets_no_spare_room() {
        assert_eq!(write_to_full_disk(Part::Snapshots, 1), (false, 12));
    }
}
