//! The directory in which a server keeps its files: a directory on a disk, or a simulated one that
//! can lose power between any two operations.

use std::fmt::Debug;
use std::fs::{self, OpenOptions, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use redb::backends::FileBackend;

pub use super::file::{File, RandomAccessFile};
use super::shortage::{is_shortage, retry};

/// A directory. A server accesses all of its files through this trait.
///
/// As on a real disk, a change of file names (a creation, renaming or removal) is durable after the
/// next [`sync`](Directory::sync) of the directory. A change of a file's contents is durable after
/// the next sync of the file.
///
/// # Errors
///
/// Each operation can return any error of the file system.
#[expect(clippy::missing_errors_doc, reason = "the documentation of the trait has them")]
pub trait Directory: Debug + Send + Sync {
    /// Opens a file and locks it for this process until it is closed. Creates the file if it does
    /// not exist.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::ResourceBusy`] if another process has locked the file.
    fn open_alone(&self, name: &str) -> io::Result<File>;

    /// Opens an existing file.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::NotFound`] if there is no such file.
    fn open(&self, name: &str) -> io::Result<File>;

    /// Opens an existing file for reading from the device rather than from a cache, where that is possible.
    #[doc(hidden)]
    fn open_uncached(&self, name: &str) -> io::Result<File> {
        self.open(name)
    }

    /// Creates an empty file. An existing file of that name is truncated.
    fn create(&self, name: &str) -> io::Result<File>;

    /// Renames a file. A file that already has the new name is replaced.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file. A process that has the file open can still use it.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Returns the names of all files and directories in this directory, in no particular order.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Returns whether there is a file or directory of that name.
    fn contains(&self, name: &str) -> io::Result<bool> {
        Ok(self.list()?.iter().any(|found| found == name))
    }

    /// Makes changes of file names durable.
    fn sync(&self) -> io::Result<()>;

    /// Returns a subdirectory, which is created if it does not exist. Its name, and with it
    /// everything inside, is durable only after the next [`sync`](Directory::sync).
    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>>;

    /// Returns a subdirectory, which is created durably if it does not exist.
    fn directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        let inside = self.make_directory(name)?;
        // An existing directory is synced, too: its creator may have ended before the sync.
        self.sync()?;
        Ok(inside)
    }

    /// Returns the path of a file, for messages to people and for libraries that open files themselves.
    fn path(&self, name: &str) -> PathBuf;
}

/// Returns whether an error of reading says that a file is missing, truncated, corrupt or on a bad sector. A lack of
/// permissions or of file descriptors says nothing about the file.
pub fn is_damage(error: &io::Error) -> bool {
    #[cfg(unix)]
    if rustix::io::Errno::from_io_error(error) == Some(rustix::io::Errno::IO) {
        return true;
    }
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
}

/// Reads a small file, of which at most 1 MiB counts. A file that does not exist is empty.
pub(crate) fn read_small_file(directory: &dyn Directory, name: &str) -> io::Result<Vec<u8>> {
    read_file(directory, name, 1 << 20)
}

/// Reads a file, of which at most `limit` bytes count. A file that does not exist is empty.
pub(crate) fn read_file(directory: &dyn Directory, name: &str, limit: u64) -> io::Result<Vec<u8>> {
    if !directory.contains(name)? {
        return Ok(Vec::new());
    }
    let file = directory.open(name)?;
    let mut bytes = vec![0; usize::try_from(file.len()?.min(limit)).map_err(io::Error::other)?];
    file.read(0, &mut bytes)?;
    Ok(bytes)
}

/// Replaces a file atomically and durably, by way of the file `NAME-new`.
pub(crate) fn replace_file(
    directory: &dyn Directory,
    name: &str,
    contents: impl AsRef<[u8]>,
) -> io::Result<()> {
    let bytes = contents.as_ref();
    let new = format!("{name}-new");
    let file = directory.create(&new)?;
    file.set_len(bytes.len() as u64)?;
    file.write(0, bytes)?;
    install_file(directory, file, &new, name)
}

/// Makes a file that was written under a temporary name durable, and then its final name.
///
/// # Errors
///
/// Any error of the file system.
pub fn install_file(
    directory: &dyn Directory,
    file: File,
    temporary: &str,
    name: &str,
) -> io::Result<()> {
    file.sync_data()?;
    drop(file);
    directory.rename(temporary, name)?;
    directory.sync()
}

/// A directory of the operating system.
#[derive(Clone, Debug)]
pub struct OsDirectory(PathBuf);

impl OsDirectory {
    /// Returns the directory at a path. If it does not exist, it is created durably, with its
    /// missing parents. Only the owner can access the directories that this creates, and the files
    /// inside. A relative path is resolved now, so the working directory may change afterwards.
    ///
    /// # Errors
    ///
    /// Any error of the file system.
    pub fn at(path: &Path) -> io::Result<Arc<OsDirectory>> {
        make_durably(path)?;
        Ok(Arc::new(OsDirectory(absolute(path))))
    }
}

/// Returns a path that stays valid when the working directory changes. Without a working directory it returns the path as
/// it is, and opening that reports the error.
#[doc(hidden)]
pub fn absolute(path: &Path) -> PathBuf {
    std::env::current_dir().unwrap_or_default().join(path)
}

/// Creates a directory that only the owner can access, unless it exists.
fn make(path: &Path) -> io::Result<()> {
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    match builder.create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        made => made,
    }
}

/// Creates a directory and its missing parents. Each directory is durable before the next one is
/// created in it. So of the existing directories on the path, only the last may not be durable yet.
fn make_durably(path: &Path) -> io::Result<()> {
    let Some(parent) = path.parent() else { return Ok(()) };
    let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
    let is_new = !path.is_dir();
    if is_new {
        make_durably(parent)?;
        make(path)?;
    }
    match OsDirectory(parent.to_owned()).sync() {
        Err(error) if !is_new && is_not_writable(&error) => Ok(()),
        synced => synced,
    }
}

/// Returns whether the error of a directory's sync shows that this process has created nothing in that directory: it has
/// no access, or the file system has no fsync, like a squashfs root above a mounted volume.
fn is_not_writable(error: &io::Error) -> bool {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    matches!(error.kind(), PermissionDenied | InvalidInput | ReadOnlyFilesystem | Unsupported)
}

/// Returns options for opening a file. If the file is created, only the owner can access it.
pub fn for_the_owner_alone() -> OpenOptions {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

fn boxed(file: fs::File) -> File {
    Box::new(FileBackend::new(file))
}

/// A file that is unlocked when it is dropped. Closing it would not do that while another thread starts a child process,
/// which has all open files until its `exec`.
#[derive(Debug)]
struct LockedFile {
    file: File,
    lock: fs::File,
}

impl Drop for LockedFile {
    fn drop(&mut self) {
        // After an error, the lock ends with the last descriptor.
        let _ = self.lock.unlock();
    }
}

impl RandomAccessFile for LockedFile {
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
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.file.write(offset, data)
    }
}

impl Directory for OsDirectory {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        let mut options = for_the_owner_alone();
        let options = options.read(true).write(true).create(true).truncate(false);
        let file = retry(|| options.open(self.path(name)))?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => ErrorKind::ResourceBusy.into(),
            TryLockError::Error(error) => error,
        })?;
        Ok(Box::new(LockedFile { file: boxed(retry(|| file.try_clone())?), lock: file }))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        retry(|| OpenOptions::new().read(true).write(true).open(self.path(name))).map(boxed)
    }

    #[cfg(target_os = "linux")]
    fn open_uncached(&self, name: &str) -> io::Result<File> {
        match super::uncached::UncachedFile::open(&self.path(name)) {
            Ok(file) => Ok(Box::new(file)),
            Err(_) => self.open(name),
        }
    }

    fn create(&self, name: &str) -> io::Result<File> {
        let mut options = for_the_owner_alone();
        let options = options.read(true).write(true).create(true).truncate(true);
        retry(|| options.open(self.path(name))).map(boxed)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path(from), self.path(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let name = |entry: io::Result<fs::DirEntry>| {
            entry.map(|entry| entry.file_name().to_string_lossy().into_owned())
        };
        retry(|| fs::read_dir(&self.0))?.map(name).collect()
    }

    fn contains(&self, name: &str) -> io::Result<bool> {
        self.path(name).try_exists()
    }

    fn sync(&self) -> io::Result<()> {
        let synced = retry(|| fs::File::open(&self.0))?.sync_all();
        // A failed fsync must not look like a shortage, which callers retry.
        synced.map_err(|error| if is_shortage(&error) { io::Error::other(error) } else { error })
    }

    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        let path = self.path(name);
        make(&path)?;
        Ok(Arc::new(OsDirectory(path)))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_directory_opens_below_a_file_system_without_fsync() {
        let parent = OsDirectory("/proc/self".into());
        assert_eq!(parent.sync().unwrap_err().kind(), ErrorKind::InvalidInput);
        OsDirectory::at(&parent.path("cwd")).unwrap();
    }
}
