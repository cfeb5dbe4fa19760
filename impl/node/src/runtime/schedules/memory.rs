//! A directory in memory, whose files can be locked. Each sync lets other threads run.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use raft_node_core::storage::directory::{Directory, File, RandomAccessFile};

use crate::threads::explored;

/// Its locks are never held while another thread runs.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory(Arc<Mutex<Names>>);

#[derive(Debug, Default)]
struct Names {
    files: BTreeMap<String, Arc<Mutex<Vec<u8>>>>,
    directories: BTreeMap<String, Memory>,
    locked: BTreeSet<String>,
}

#[derive(Debug)]
struct OpenFile {
    bytes: Arc<Mutex<Vec<u8>>>,
    lock: Option<(Memory, String)>,
}

impl Memory {
    fn names(&self) -> std::sync::MutexGuard<'_, Names> {
        self.0.lock().unwrap()
    }

    /// Returns whether a process has the data open.
    pub(super) fn is_locked(&self) -> bool {
        !self.names().locked.is_empty()
    }
}

impl Directory for Memory {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        if !self.names().locked.insert(name.to_owned()) {
            return Err(ErrorKind::ResourceBusy.into());
        }
        let bytes = self.names().files.entry(name.to_owned()).or_default().clone();
        Ok(Box::new(OpenFile { bytes, lock: Some((self.clone(), name.to_owned())) }))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        let bytes = self.names().files.get(name).ok_or(ErrorKind::NotFound)?.clone();
        Ok(Box::new(OpenFile { bytes, lock: None }))
    }

    fn create(&self, name: &str) -> io::Result<File> {
        self.names().files.insert(name.to_owned(), Arc::default());
        self.open(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let bytes = self.names().files.remove(from).ok_or(ErrorKind::NotFound)?;
        self.names().files.insert(to.to_owned(), bytes);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.names().files.remove(name).map(drop).ok_or(ErrorKind::NotFound.into())
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let names = self.names();
        Ok(names.files.keys().chain(names.directories.keys()).cloned().collect())
    }

    fn sync(&self) -> io::Result<()> {
        explored::switch();
        Ok(())
    }

    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        Ok(Arc::new(self.names().directories.entry(name.to_owned()).or_default().clone()))
    }

    /// Returns a path that does not exist, so the free space is not known.
    fn path(&self, name: &str) -> PathBuf {
        PathBuf::from("in memory").join(name)
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        if let Some((directory, name)) = &self.lock {
            directory.names().locked.remove(name);
        }
    }
}

fn place(offset: u64) -> usize {
    offset.try_into().unwrap()
}

impl RandomAccessFile for OpenFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.bytes.lock().unwrap().len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let (bytes, at) = (self.bytes.lock().unwrap(), place(offset));
        out.copy_from_slice(bytes.get(at..at + out.len()).ok_or(ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        let mut bytes = self.bytes.lock().unwrap();
        let lacking = vec![0; place(length).saturating_sub(bytes.len())];
        bytes.extend_from_slice(&lacking);
        bytes.truncate(place(length));
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        explored::switch();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.set_len(self.len()?.max(offset + data.len() as u64))?;
        self.bytes.lock().unwrap()[place(offset)..][..data.len()].copy_from_slice(data);
        Ok(())
    }
}
