//! The data directory of a running server: it has a ballast file, and knows how far a start has read.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Instant;

use raft_node_core::storage::ballast::Ballast;
use raft_node_core::storage::directory::{Directory, File, RandomAccessFile};
use raft_node_core::storage::{SNAPSHOT_DIRECTORY, shortage};
use raft_node_core::threads::lock::Locked as _;

use super::store_file::StoreFile;
use super::writeback::Writeback;

/// The directory of the key-value store inside the data directory.
pub(crate) const STORE_DIRECTORY: &str = "kv";

/// What the files of a data directory share.
#[derive(Debug)]
pub(crate) struct Volume {
    pub(crate) ballast: Arc<Ballast>,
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
        Arc::new(Volume {
            ballast: Ballast::new(data),
            read: AtomicU64::new(0),
            reached: AtomicU8::new(0),
            waiting: Mutex::default(),
            writeback: Mutex::default(),
        })
    }

    /// Returns the data directory, with its files on this volume.
    pub(crate) fn around(self: &Arc<Volume>, data: Arc<dyn Directory>) -> Arc<dyn Directory> {
        Arc::new(OnVolume {
            inner: self.ballast.around_data(data),
            volume: self.clone(),
            part: Part::Log,
        })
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
                "starting: restoring the backup with a majority of the initial members, \
                 {seconds} s so far"
            );
        }
        let steps = ["opening the store", "reading the log", "loading the snapshot"];
        let step = steps[usize::from(self.reached.load(Ordering::Relaxed))];
        format!("starting: {step}, {} KiB read", self.read.load(Ordering::Relaxed) >> 10)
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
    fn file(&self, open: impl Fn(&T) -> io::Result<File>) -> io::Result<File> {
        Ok(Box::new(OnVolume {
            inner: open(&self.inner)?,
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
        let writeback = shortage::retry(|| Writeback::start(&self.path(name)))?;
        *self.volume.writeback.locked() = Arc::downgrade(&writeback);
        Ok(Box::new(StoreFile::new(file, writeback)))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        self.file(|directory| directory.open(name))
    }

    fn open_uncached(&self, name: &str) -> io::Result<File> {
        self.inner.open_uncached(name)
    }

    fn create(&self, name: &str) -> io::Result<File> {
        self.file(|directory| directory.create(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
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
        let inner = self.inner.make_directory(name)?;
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

impl RandomAccessFile for OnVolume<File> {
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
        self.inner.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.inner.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.inner.write(offset, data)
    }
}
