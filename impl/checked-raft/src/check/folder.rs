//! The directory of a state under test: on a simulated disk, with a real folder for libraries that need a path.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::{fs, io};

use raft_node_core::storage::directory::{Directory, File};
use raft_testbed::disk::Disk;
use tempfile::TempDir;

/// The real files of one server. The folder is made when somebody asks for its path.
#[derive(Clone, Debug, Default)]
pub(super) struct Folder(Arc<OnceLock<TempDir>>);

impl Folder {
    pub(super) fn directory(&self, disk: &Disk) -> io::Result<Arc<dyn Directory>> {
        let simulated = disk.root().directory("state")?;
        Ok(Arc::new(Both { simulated, folder: self.clone(), inside: PathBuf::new() }))
    }

    /// Returns what a kill leaves: the files as they are now, without what their owner writes when it is dropped.
    pub(super) fn after_kill(&self) -> io::Result<Folder> {
        let left = Folder::default();
        if let Some(files) = self.0.get() {
            copy(files.path(), left.root())?;
        }
        Ok(left)
    }

    pub(super) fn is_made(&self) -> bool {
        self.0.get().is_some()
    }

    fn root(&self) -> &Path {
        self.0.get_or_init(|| TempDir::new().expect("a folder for temporary files")).path()
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

#[derive(Debug)]
struct Both {
    simulated: Arc<dyn Directory>,
    folder: Folder,
    inside: PathBuf,
}

impl Directory for Both {
    fn open_alone(&self, name: &str) -> io::Result<File> {
        self.simulated.open_alone(name)
    }

    fn open(&self, name: &str) -> io::Result<File> {
        self.simulated.open(name)
    }

    fn create(&self, name: &str) -> io::Result<File> {
        self.simulated.create(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.simulated.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.simulated.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.simulated.list()
    }

    fn sync(&self) -> io::Result<()> {
        self.simulated.sync()
    }

    fn make_directory(&self, name: &str) -> io::Result<Arc<dyn Directory>> {
        let (simulated, inside) = (self.simulated.make_directory(name)?, self.inside.join(name));
        Ok(Arc::new(Both { simulated, folder: self.folder.clone(), inside }))
    }

    fn path(&self, name: &str) -> PathBuf {
        let directory = self.folder.root().join(&self.inside);
        fs::create_dir_all(&directory).expect("a folder for temporary files");
        directory.join(name)
    }
}
