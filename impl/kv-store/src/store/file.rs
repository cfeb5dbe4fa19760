//! The file of the store, and its replacement by a new file.

use std::io::{self, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft_core::Index;
use raft_node_core::storage::directory::Directory;
use raft_node_core::storage::file::redb_backend;
use redb::{Builder, Database};

use super::error::StoreError;
use super::page_check::{CheckedFile, DAMAGE_FILE, DamageSignal, Scrubber};
use super::state;

/// The directory in which a store keeps its state, and the size of its cache.
#[derive(Clone, Debug)]
pub(super) struct StoreFiles {
    directory: Arc<dyn Directory>,
    cache_bytes: usize,
    damage: DamageSignal,
}

/// The name of the file in use.
const FILE: &str = "state.redb";

/// The name of a file in preparation. If it exists after a crash, its content is of no use.
const NEW_FILE: &str = "state.redb.new";

impl StoreFiles {
    pub(super) fn new(directory: Arc<dyn Directory>, cache_bytes: usize) -> StoreFiles {
        StoreFiles { damage: DamageSignal::new(directory.clone()), directory, cache_bytes }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.directory.path(FILE)
    }

    pub(super) fn new_path(&self) -> PathBuf {
        self.directory.path(NEW_FILE)
    }

    /// Opens the file, or creates an empty one. Checks all of it if it has at most `checked_up_to` bytes.
    pub(super) fn open(&self, checked_up_to: u64) -> Result<(Database, Scrubber), StoreError> {
        let has = |name| {
            self.directory.contains(name).map_err(file("look for", &self.directory.path(name)))
        };
        match (has(FILE)?, has(DAMAGE_FILE)?) {
            (true, true) => Err(StoreError::Damaged { path: self.path() }),
            (true, false) => {
                let opened = self.open_file(FILE, checked_up_to)?;
                self.remove_new()?;
                Ok(opened)
            }
            (false, was_damaged) => {
                if was_damaged {
                    let path = self.directory.path(DAMAGE_FILE);
                    self.directory.remove(DAMAGE_FILE).map_err(file("remove", &path))?;
                }
                self.install_empty()
            }
        }
    }

    /// Makes a file with the empty state the one in use.
    pub(super) fn install_empty(&self) -> Result<(Database, Scrubber), StoreError> {
        let (database, check) = self.open_new()?;
        state::begin_durable(&database)
            .and_then(|transaction| state::initialize(transaction, Index::ZERO))
            .map_err(storage(&self.new_path()))?;
        self.install_new()?;
        Ok((database, check))
    }

    fn open_file(
        &self,
        name: &str,
        checked_up_to: u64,
    ) -> Result<(Database, Scrubber), StoreError> {
        let path = self.directory.path(name);
        let backend = self.directory.open_alone(name).map_err(|error| match error.kind() {
            ErrorKind::ResourceBusy => StoreError::InUse { path: path.clone() },
            _ => StoreError::open(path.clone(), error.into()),
        })?;
        let unreadable = |error: io::Error| StoreError::open(path.clone(), error.into());
        let length = backend.len().map_err(unreadable)?;
        // The storage engine would treat an empty file as a new one.
        if length == 0 && name == FILE {
            return Err(StoreError::Damaged { path });
        }
        let (file, at_once) =
            (CheckedFile::new(backend, self.damage.clone()), length <= checked_up_to);
        if !at_once {
            file.expect_present_pages().map_err(unreadable)?;
        }
        let (check, mut builder) = (file.check(self.path()), Builder::new());
        builder.set_cache_size(self.cache_bytes).set_check_integrity_on_open(at_once);
        unless_damaged(&path, || {
            Ok((builder.create_with_backend(redb_backend(Box::new(file)))?, check))
        })
    }

    fn open_new(&self) -> Result<(Database, Scrubber), StoreError> {
        self.remove_new()?;
        self.open_file(NEW_FILE, 0)
    }

    /// Creates an empty file next to the file in use.
    pub(super) fn create_new(&self) -> Result<Database, StoreError> {
        Ok(self.open_new()?.0)
    }

    /// Replaces the file in use with the new file, durably. The new file must have been synced.
    /// Readers that have the former file open can still use it.
    pub(super) fn install_new(&self) -> Result<(), StoreError> {
        self.directory.rename(NEW_FILE, FILE).map_err(file("rename", &self.new_path()))?;
        self.directory.sync().map_err(file("sync the directory of", &self.path()))
    }

    pub(super) fn remove_new(&self) -> Result<(), StoreError> {
        match self.directory.remove(NEW_FILE) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(file("remove", &self.new_path())(error))
            }
            _ => Ok(()),
        }
    }
}

/// Reads a file that may be damaged. The storage engine's documentation says that it may panic on some damage
/// instead of reporting it.
pub(super) fn unless_damaged<T>(
    path: &Path,
    read: impl FnOnce() -> Result<T, redb::Error>,
) -> Result<T, StoreError> {
    match catch_unwind(AssertUnwindSafe(read)) {
        Ok(read) => read.map_err(|error| StoreError::open(path.to_owned(), error)),
        Err(_) => Err(StoreError::Damaged { path: path.to_owned() }),
    }
}

/// Adds the path of the file to an error of the storage engine.
pub(super) fn storage<E: Into<redb::Error>>(path: &Path) -> impl Fn(E) -> StoreError {
    move |error| StoreError::storage(path.to_owned(), error.into())
}

fn file(action: &'static str, path: &Path) -> impl Fn(io::Error) -> StoreError {
    move |source| StoreError::File { action, path: path.to_owned(), source }
}

#[cfg(test)]
mod tests {
    use raft_testbed::disk::Disk;

    use super::*;

    #[test]
    fn a_new_file_takes_the_place_of_the_former_durably() {
        let disk = Disk::default();
        disk.root().create(NEW_FILE).unwrap();
        StoreFiles::new(disk.root(), 0).install_new().unwrap();
        assert!(disk.moment().is_settled());
    }
}
