//! The ballast file, which keeps a server running when another program fills its disk.
//!
//! The log and the state machine then still have to write: for what is committed, for elections, and for the deletes that
//! free space. When such a write finds the disk full, the ballast is shortened and the write is repeated. A sync never is.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Once};

use super::SNAPSHOT_DIRECTORY;
use super::directory::{Directory, File, RandomAccessFile, for_the_owner_alone};
use crate::threads::lock::Locked as _;

/// The name of the file in the data directory.
pub const FILE: &str = "spare";

/// The size of the ballast for the log, in bytes.
pub const SIZE: u64 = 8 << 20;

/// The bytes that are released at a time. Whatever is left of them, another program may take.
const STEP: u64 = 256 << 10;

/// Reserved disk space, which is given up when the disk is full.
#[derive(Debug)]
pub struct Ballast {
    path: PathBuf,
    /// Its length changes only under this lock. It stays open, because no descriptor may be free when the disk is full.
    file: Mutex<Option<fs::File>>,
    warning: Once,
}

/// Who writes, which decides how much of the ballast it has to leave.
#[derive(Clone, Copy, Debug)]
enum Writer {
    StateMachine,
    Log,
    Snapshots,
}

impl Ballast {
    /// Returns the ballast of a data directory. It has no file until it is refilled.
    pub fn new(data: &Path) -> Arc<Ballast> {
        Arc::new(Ballast { path: data.join(FILE), file: Mutex::default(), warning: Once::new() })
    }

    /// Lets the files of a data directory use the ballast. Any subdirectory but that of snapshots is the state machine's.
    pub fn around_data(self: &Arc<Self>, inner: Arc<dyn Directory>) -> Arc<dyn Directory> {
        Arc::new(WithBallast { inner, ballast: self.clone(), writer: Writer::Log })
    }

    /// Lets the files of a state machine use the ballast.
    pub fn around_state(self: &Arc<Self>, inner: Arc<dyn Directory>) -> Arc<dyn Directory> {
        Arc::new(WithBallast { inner, ballast: self.clone(), writer: Writer::StateMachine })
    }

    /// Brings the ballast as near to `wanted` bytes as `free` bytes allow. Returns how many were missing before.
    pub fn refill(&self, wanted: u64, free: u64) -> u64 {
        let (mut open, wanted) = (self.file.locked(), wanted.min(largest_file()));
        let held = fs::metadata(&self.path).map_or(0, |file| file.len());
        // What was just released is left for the write that needs it.
        let length = wanted.min(held + free.saturating_sub(16 * STEP));
        let is_due = length != held || (held > 0 && open.is_none());
        let mut resize = || {
            // The file may have been deleted, so it is opened again.
            let file =
                for_the_owner_alone().write(true).create(true).truncate(false).open(&self.path)?;
            let file = open.insert(file);
            if length > held { allocate(file, length) } else { file.set_len(length) }
        };
        if is_due && let Err(error) = resize() {
            self.warning.call_once(|| {
                tracing::warn!(
                    %error,
                    "cannot allocate the ballast file; continuing, but a full disk may stop this \
                     server. Check the data directory's free space and permissions"
                );
            });
        }
        wanted.saturating_sub(held)
    }

    /// Releases one step. Returns false if the writer may have no more.
    fn release(&self, writer: Writer) -> io::Result<bool> {
        let kept = match writer {
            Writer::StateMachine => 0,
            // A change of the log's files takes all that it gets before it gives up. The state machine writes meanwhile.
            Writer::Log => SIZE / 4,
            // A snapshot can be given up. But that of an emptied state frees the space of its predecessor.
            Writer::Snapshots => SIZE / 2,
        };
        let mut open = self.file.locked();
        let file = match &mut *open {
            Some(file) => file,
            none => none.insert(fs::OpenOptions::new().write(true).open(&self.path)?),
        };
        let held = file.metadata()?.len();
        if held > kept {
            file.set_len(held.saturating_sub(STEP))?;
        }
        Ok(held > kept)
    }
}

#[cfg(any(target_os = "linux", target_os = "macos", target_os = "freebsd"))]
fn allocate(file: &fs::File, length: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, length)?)
}

#[cfg(not(any(target_os = "linux", target_os = "macos", target_os = "freebsd")))]
fn allocate(_: &fs::File, _: u64) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

/// Returns the free space of the file system that has this path.
#[cfg(unix)]
pub fn free_bytes(path: &Path) -> io::Result<u64> {
    let found = rustix::fs::statvfs(path)?;
    // Some file systems, such as ramfs, have no size.
    if found.f_blocks == 0 {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}

#[cfg(not(unix))]
pub(crate) fn free_bytes(_: &Path) -> io::Result<u64> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Returns the limit of `ulimit -f`, beyond which a signal ends the process.
pub(super) fn largest_file() -> u64 {
    #[cfg(unix)]
    if let Some(limit) = rustix::process::getrlimit(rustix::process::Resource::Fsize).current {
        return limit;
    }
    u64::MAX
}

/// A directory or a file whose writes can use the ballast.
#[derive(Debug)]
struct WithBallast<T> {
    inner: T,
    ballast: Arc<Ballast>,
    writer: Writer,
}

impl<T> WithBallast<T> {
    /// Repeats an operation while it finds the disk full and there is ballast.
    fn with_room<R>(&self, operation: impl Fn(&T) -> io::Result<R>) -> io::Result<R> {
        let is_full =
            |it: &io::Error| matches!(it.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
        loop {
            match operation(&self.inner) {
                Err(error)
                    if is_full(&error) && self.ballast.release(self.writer).unwrap_or(false) => {}
                result => return result,
            }
        }
    }

    fn file(&self, open: impl Fn(&T) -> io::Result<File>) -> io::Result<File> {
        let (inner, ballast) = (self.with_room(open)?, self.ballast.clone());
        Ok(Box::new(WithBallast { inner, ballast, writer: self.writer }))
    }
}

impl Directory for WithBallast<Arc<dyn Directory>> {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        self.file(|directory| directory.open_alone(name))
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
        let writer = match (self.writer, name) {
            (Writer::Log, SNAPSHOT_DIRECTORY) => Writer::Snapshots,
            _ => Writer::StateMachine,
        };
        Ok(Arc::new(WithBallast { inner, ballast: self.ballast.clone(), writer }))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.inner.path(name)
    }
}

impl RandomAccessFile for WithBallast<File> {
    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.inner.read(offset, out)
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
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// Writes `steps` to a full disk with 32 steps of ballast. Returns whether that succeeds, and what is left.
    fn write_to_full_disk(writer: Writer, steps: u64) -> (bool, u64) {
        let data = tempfile::tempdir().unwrap();
        let ballast = Ballast::new(data.path());
        assert_eq!(ballast.refill(SIZE, 1 << 30), SIZE);
        let left = || fs::metadata(data.path().join(FILE)).unwrap().len() / STEP;
        let write =
            |(): &()| if 32 - left() < steps { Err(ErrorKind::StorageFull.into()) } else { Ok(()) };
        (WithBallast { inner: (), ballast, writer }.with_room(write).is_ok(), left())
    }

    #[test]
    fn a_write_to_a_full_disk_gets_as_much_ballast_as_it_needs() {
        assert_eq!(write_to_full_disk(Writer::Log, 3), (true, 29));
    }

    #[test]
    fn snapshots_leave_ballast_for_the_log_and_the_log_for_the_state_machine() {
        let left = [Writer::Snapshots, Writer::Log, Writer::StateMachine]
            .map(|it| write_to_full_disk(it, 33));
        assert_eq!(left, [(false, 16), (false, 8), (false, 0)]);
    }
}
