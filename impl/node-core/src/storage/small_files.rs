//! The small files of a running server. Their contents stay in memory, so that a scrub can write them again.
//!
//! A file is written when there is something to store, so its absence alone says nothing. Therefore each file gets an empty
//! *marker*, `expect-NAME`, and a marked file that is missing or empty is damage. The marker is created after its file is
//! durable, so no crash leaves a marker alone. Releases up to 0.3.0 ignore markers, and their files are marked when read.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};

use super::checksummed;
use super::directory::{Directory, is_damage, read_file, replace_file};
use crate::threads::lock::Locked as _;

/// The bytes of a file that are read at most.
const LARGEST: u64 = 64 << 20;

/// Returns the name of a file's marker.
pub(super) fn marker(name: &str) -> String {
    format!("expect-{name}")
}

/// Notes durably that a file exists.
pub(super) fn mark(directory: &dyn Directory, name: &str) -> io::Result<()> {
    if directory.contains(&marker(name))? {
        return Ok(());
    }
    // The process that has renamed the file may have been killed before its sync.
    directory.sync()?;
    directory.create(&marker(name)).and_then(|_| directory.sync())
}

/// Returns the message for a file that is `lost`, for example "missing".
fn advice(name: &str, lost: &str) -> String {
    format!(
        "the file is {lost}. Replace the server. To go on without the safeguard that this file \
         provides, remove both `{name}` and `{}`",
        marker(name)
    )
}

/// The small files of a data directory.
#[derive(Debug)]
pub struct SmallFiles {
    /// That directory.
    pub directory: Arc<dyn Directory>,
    /// Locked while a file is written or scrubbed.
    contents: Mutex<BTreeMap<&'static str, Vec<u8>>>,
}

impl SmallFiles {
    /// Creates the access to the small files of a directory.
    pub fn new(directory: Arc<dyn Directory>) -> Arc<SmallFiles> {
        Arc::new(SmallFiles { directory, contents: Mutex::default() })
    }

    /// Reads a file, unless it has never been written, and scrubs it from now on. The caller has to verify it.
    pub fn read(&self, name: &'static str) -> io::Result<Option<Vec<u8>>> {
        let exists = self.directory.contains(name)?;
        let bytes = read_file(&*self.directory, name, LARGEST)?;
        if bytes.is_empty() && self.directory.contains(&marker(name))? {
            let (kind, lost) = if exists {
                (ErrorKind::InvalidData, "empty")
            } else {
                (ErrorKind::NotFound, "missing")
            };
            return Err(io::Error::new(kind, advice(name, lost)));
        }
        if !bytes.is_empty() {
            self.mark(name);
            self.contents.locked().insert(name, bytes.clone());
        }
        Ok(exists.then_some(bytes))
    }

    /// Reads a [`checksummed`] file, and verifies its checksum.
    pub fn read_verified(&self, name: &'static str) -> io::Result<Option<Vec<u8>>> {
        let Some(bytes) = self.read(name)? else { return Ok(None) };
        checksummed::read::<()>(&mut &*bytes, &advice(name, "corrupt"))?;
        Ok(Some(bytes))
    }

    /// A full disk must not keep the server out of its cluster, so a failure is left to the next scrub.
    fn mark(&self, name: &str) {
        if let Err(error) = mark(&*self.directory, name) {
            tracing::debug!(%error, file = marker(name), "cannot create a marker");
        }
    }

    /// Replaces a file atomically and durably.
    pub fn write(&self, name: &'static str, bytes: Vec<u8>) -> io::Result<()> {
        let mut contents = self.contents.locked();
        // After an error, the file has the old or the new contents.
        contents.remove(name);
        replace_file(&*self.directory, name, &bytes)?;
        contents.insert(name, bytes);
        self.mark(name);
        Ok(())
    }

    /// Rewrites the files that have changed on the disk. Returns their names, each with the outcome.
    pub fn scrub(&self) -> Vec<(&'static str, io::Result<()>)> {
        let differs = |name: &str, wanted: &[u8]| -> io::Result<bool> {
            let (file, mut found) = (self.directory.open_uncached(name)?, vec![0; wanted.len()]);
            file.read(0, &mut found)?;
            Ok(found != wanted || file.len()? != wanted.len() as u64)
        };
        let contents = self.contents.locked();
        contents.keys().for_each(|name| self.mark(name));
        let damaged = contents
            .iter()
            .filter(|(name, it)| differs(name, it).unwrap_or_else(|error| is_damage(&error)));
        damaged.map(|(name, bytes)| (*name, replace_file(&*self.directory, name, bytes))).collect()
    }
}
