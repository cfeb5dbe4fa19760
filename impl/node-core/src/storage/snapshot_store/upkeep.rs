//! The upkeep of the snapshots of a running server: finding damage, and removing those that are superseded.

use std::io::{self, ErrorKind, Read as _};
use std::ops::Range;
use std::sync::Arc;

use raft_core::Index;

use super::{CHUNK, SnapshotStore};
use crate::storage::SNAPSHOT_DIRECTORY;
use crate::storage::directory::{Directory, File};
use crate::storage::shortage::is_shortage;
use crate::types::{SnapshotError, SnapshotName};

impl SnapshotStore {
    /// Opens the store in a data directory.
    pub fn inside(data: &Arc<dyn Directory>, rate: u64) -> io::Result<SnapshotStore> {
        let store = SnapshotStore::new(data.directory(SNAPSHOT_DIRECTORY)?, rate);
        Ok(SnapshotStore { data: Some(data.clone()), ..store })
    }

    /// Returns the complete snapshots, damaged or not.
    pub fn names(&self) -> Result<Vec<SnapshotName>, SnapshotError> {
        Ok(self.directory.list().map_err(self.io(""))?.iter().flat_map(|it| it.parse()).collect())
    }

    /// Creates a file, and first the directory of snapshots if that has vanished.
    pub(super) fn create(&self, name: &str) -> io::Result<File> {
        match (self.directory.create(name), &self.data) {
            (Err(error), Some(data)) if error.kind() == ErrorKind::NotFound => {
                data.directory(SNAPSHOT_DIRECTORY)?.create(name)
            }
            (created, _) => created,
        }
    }

    /// Reads snapshots at the rate of the store, as long as that `is_wanted`. Returns those that are damaged or missing.
    #[doc(hidden)]
    pub fn scrub(
        &self,
        names: &[SnapshotName],
        is_wanted: impl Fn() -> bool,
    ) -> Vec<(SnapshotName, SnapshotError)> {
        names.iter().filter_map(|name| Some((*name, self.damage(*name, &is_wanted)?))).collect()
    }

    fn damage(&self, name: SnapshotName, is_wanted: impl Fn() -> bool) -> Option<SnapshotError> {
        use ErrorKind::{NotFound, PermissionDenied};
        let mut data = match self.read_uncached(name) {
            Ok(data) => data.paced(self),
            // A lack of file descriptors, for example, says nothing about the file.
            Err(SnapshotError::Io { error, .. })
                if !matches!(error.kind(), NotFound | PermissionDenied) =>
            {
                return None;
            }
            Err(error) => return Some(error),
        };
        let (file, mut buffer) = (name.to_string(), vec![0; CHUNK]);
        while is_wanted() {
            match data.read(&mut buffer) {
                Ok(0) => return data.finish().err(),
                // A file that was removed keeps its space while it is open.
                Ok(_) if matches!(self.directory.contains(&file), Ok(false)) => {
                    return Some(self.io(&file)(NotFound.into()));
                }
                Ok(_) => {}
                Err(error) if is_shortage(&error) => return None,
                Err(error) => return Some(self.io(&file)(error)),
            }
        }
        None
    }

    /// Removes the snapshots whose last index is in a range.
    ///
    /// # Errors
    ///
    /// The file system fails.
    #[doc(hidden)]
    pub fn remove_range(&self, indexes: &Range<Index>) -> Result<(), SnapshotError> {
        self.remove_all(|file| {
            file.parse().is_ok_and(|name: SnapshotName| indexes.contains(&name.last_included.index))
        })
    }
}
