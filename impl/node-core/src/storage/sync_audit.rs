//! For tests: a real directory that knows what a power loss could take back before each change.
//!
//! Unlike the simulated disk, it does not assume that changes of names become durable in their order.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use tempfile::TempDir;

use super::directory::{Directory, File, OsDirectory, RandomAccessFile};
use crate::threads::lock::Locked as _;

/// The files with unsynced contents, and the directories with unsynced names. The latter end with a slash.
type Unsynced = BTreeSet<String>;

#[derive(Debug, Default)]
struct Journal {
    unsynced: Unsynced,
    /// Each change, such as `create /log-a`, with what was unsynced before it.
    changes: Vec<(String, Unsynced)>,
}

/// The record of the changes in an audited directory.
#[derive(Clone, Debug)]
pub struct Audit(Arc<(TempDir, Mutex<Journal>)>);

/// A file or a directory, with its path.
#[derive(Debug)]
struct Audited<T>(T, String, Audit);

impl Audit {
    /// Creates a temporary directory, and its audit.
    pub fn new() -> (Audit, Arc<dyn Directory>) {
        let audit = Audit(Arc::new((TempDir::new().unwrap(), Mutex::default())));
        let root: Arc<dyn Directory> = OsDirectory::at(audit.0.0.path()).unwrap();
        (audit.clone(), Arc::new(Audited(root, "/".to_owned(), audit)))
    }

    fn change(&self, change: String, of: &str) {
        let Journal { unsynced, changes } = &mut *self.0.1.locked();
        changes.push((change, unsynced.clone()));
        unsynced.insert(of.to_owned());
    }

    fn forget(&self, path: &str) -> bool {
        self.0.1.locked().unsynced.remove(path)
    }

    /// Returns whether every change so far is durable.
    pub fn is_durable(&self) -> bool {
        self.0.1.locked().unsynced.is_empty()
    }

    /// Checks that every change so far is durable.
    #[track_caller]
    pub fn assert_durable(&self) {
        assert_eq!(self.0.1.locked().unsynced, Unsynced::new(), "unsynced at the end");
    }

    /// Returns the change that is `later` changes after another, with what was unsynced before it.
    #[track_caller]
    fn find(&self, change: &str, later: usize) -> (String, Unsynced) {
        let changes = &self.0.1.locked().changes;
        changes[changes.iter().position(|it| it.0 == change).expect(change) + later].clone()
    }

    /// Checks that all was durable before a change.
    #[track_caller]
    pub fn assert_durable_before(&self, change: &str) {
        assert_eq!(self.find(change, 0).1, Unsynced::new(), "unsynced before {change}");
    }

    /// Checks that a change was durable before the next change.
    #[track_caller]
    pub fn assert_durable_at_once(&self, change: &str) {
        let (next, unsynced) = self.find(change, 1);
        let changed = change.strip_prefix("write ").unwrap_or("/");
        assert!(!unsynced.contains(changed), "{next} can overtake {change}");
    }
}

impl Audited<Arc<dyn Directory>> {
    fn file(&self, name: &str, file: io::Result<File>) -> io::Result<File> {
        Ok(Box::new(Audited(file?, format!("{}{name}", self.1), self.2.clone())))
    }

    fn change(&self, verb: &str, name: &str) {
        self.2.change(format!("{verb} {}{name}", self.1), &self.1);
    }

    fn create_if_missing(&self, name: &str) {
        if !self.0.path(name).exists() {
            self.change("create", name);
        }
    }
}

impl Directory for Audited<Arc<dyn Directory>> {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        self.create_if_missing(name);
        self.file(name, self.0.open_alone(name))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        self.file(name, self.0.open(name))
    }

    fn create(&self, name: &str) -> io::Result<File> {
        self.create_if_missing(name);
        self.file(name, self.0.create(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change("rename", from);
        if self.2.forget(&format!("{}{from}", self.1)) {
            self.2.change(format!("write {}{to}", self.1), &format!("{}{to}", self.1));
        }
        self.0.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change("remove", name);
        self.2.forget(&format!("{}{name}", self.1));
        self.0.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.0.list()
    }

    fn sync(&self) -> io::Result<()> {
        self.2.forget(&self.1);
        Ok(())
    }

    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        self.create_if_missing(name);
        let path = format!("{}{name}/", self.1);
        Ok(Arc::new(Audited(self.0.make_directory(name)?, path, self.2.clone())))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path(name)
    }
}

impl RandomAccessFile for Audited<File> {
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read(offset, out)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.2.change(format!("resize {}", self.1), &self.1);
        self.0.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.2.forget(&self.1);
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.2.change(format!("write {}", self.1), &self.1);
        self.0.write(offset, data)
    }
}
