//! The small files of a running server. Their contents stay in memory, so that a scrub can write them again.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use super::directory::{Directory, is_damage, read_small_file, replace_file};
use crate::threads::lock::Locked as _;

#[derive(Debug)]
pub(crate) struct SmallFiles {
    pub(crate) directory: Arc<dyn Directory>,
    /// Locked while a file is written or scrubbed.
    contents: Mutex<BTreeMap<&'static str, Vec<u8>>>,
}

impl SmallFiles {
    pub(crate) fn new(directory: Arc<dyn Directory>) -> Arc<SmallFiles> {
        Arc::new(SmallFiles { directory, contents: Mutex::default() })
    }

    /// Reads a file, if it exists, and scrubs it from now on. The caller has to verify it.
    pub(crate) fn read(&self, name: &'static str) -> io::Result<Option<Vec<u8>>> {
        if !self.directory.contains(name)? {
            return Ok(None);
        }
        let bytes = read_small_file(&*self.directory, name)?;
        self.contents.locked().insert(name, bytes.clone());
        Ok(Some(bytes))
    }

    /// Replaces a file atomically and durably.
    pub(crate) fn write(&self, name: &'static str, bytes: Vec<u8>) -> io::Result<()> {
        let mut contents = self.contents.locked();
        // After an error, the file has the old or the new contents.
        contents.remove(name);
        replace_file(&*self.directory, name, &bytes)?;
        contents.insert(name, bytes);
        Ok(())
    }

    /// Rewrites the files that have changed on the disk. Returns their names, each with the outcome.
    pub(crate) fn scrub(&self) -> Vec<(&'static str, io::Result<()>)> {
        let differs = |name: &str, wanted: &[u8]| -> io::Result<bool> {
            let (file, mut found) = (self.directory.open_uncached(name)?, vec![0; wanted.len()]);
            file.read(0, &mut found)?;
            Ok(found != wanted || file.len()? != wanted.len() as u64)
        };
        let contents = self.contents.locked();
        let damaged = contents
            .iter()
            .filter(|(name, it)| differs(name, it).unwrap_or_else(|error| is_damage(&error)));
        damaged.map(|(name, bytes)| (*name, replace_file(&*self.directory, name, bytes))).collect()
    }
}
