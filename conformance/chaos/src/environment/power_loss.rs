//! Power loss: takes back changes that a server has not synced, by the undo logs of `page_cache.c`.
//!
//! What remains is what the testbed's simulated disk allows. Each unsynced sector of a file is old or new, and so is the
//! file's length. A directory keeps its unsynced changes up to some point, in their order. If the name of a directory
//! is lost, so is everything in it.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use raft_node_core::storage::ballast;
use rand::RngExt as _;
use rand::rngs::SmallRng;

/// The unit in which a disk writes, in bytes.
const SECTOR: usize = 512;

/// The bytes of one name in a `NameChange` of `page_cache.c`: `had_file`, and the name with its terminating zero.
const NAME_BYTES: usize = 1 + 256;

/// The unsynced changes of one disk.
pub(crate) struct PageCache {
    volume: PathBuf,
    /// The undo logs. They are outside the volume, which may be full.
    undo: PathBuf,
    /// Hard links to the files that have lost a name. They have to be on the volume.
    unlinked: PathBuf,
}

impl PageCache {
    /// Both paths have to be absolute.
    pub(crate) fn create(volume: &Path, undo: &Path) -> io::Result<PageCache> {
        let (volume, undo, unlinked) = (volume.into(), undo.into(), volume.join("unlinked"));
        let cache = PageCache { volume, undo, unlinked };
        [&cache.undo, &cache.unlinked].into_iter().try_for_each(fs::create_dir)?;
        Ok(cache)
    }

    /// Lets the preloaded library of a process record its changes here.
    pub(crate) fn attach(&self, command: &mut Command) {
        command.env("CHAOS_UNDO", &self.undo).env("CHAOS_UNLINKED", &self.unlinked);
    }

    /// Makes all changes durable, as the kernel does after a while. Call it before the test changes a server's files.
    pub(crate) fn write_back(&self) -> io::Result<()> {
        let mut files = fs::read_dir(&self.undo)?.chain(fs::read_dir(&self.unlinked)?);
        files.try_for_each(|it| fs::remove_file(it?.path()))
    }

    /// Loses all unsynced changes, or a random part of them. No process may run. Returns the paths that have changed.
    pub(crate) fn lose_power(&self, random: &mut SmallRng) -> io::Result<Vec<PathBuf>> {
        let (is_total, changed) = (random.random(), Vec::new());
        let mut loss = PowerLoss { cache: self, is_total, random, changed };
        loss.of_directory(&self.volume)?;
        self.write_back()?;
        let relative = loss.changed.iter().flat_map(|it| it.strip_prefix(&self.volume));
        Ok(relative.map(Path::to_owned).collect())
    }

    /// Returns the name and the contents of the undo log of a file or directory.
    fn log_of(&self, path: &Path) -> io::Result<(String, Vec<u8>)> {
        let metadata = path.metadata()?;
        let name = format!("{}-{}", metadata.dev(), metadata.ino());
        let log = match fs::read(self.undo.join(&name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            log => log?,
        };
        Ok((name, log))
    }
}

struct PowerLoss<'a> {
    cache: &'a PageCache,
    /// Whether everything that can be lost is lost.
    is_total: bool,
    random: &'a mut SmallRng,
    changed: Vec<PathBuf>,
}

impl PowerLoss<'_> {
    fn loses(&mut self) -> bool {
        self.is_total || self.random.random()
    }

    fn of_directory(&mut self, directory: &Path) -> io::Result<()> {
        self.of_names(directory)?;
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            if path == self.cache.unlinked || path.ends_with(ballast::FILE) {
                continue;
            }
            if path.is_dir() { self.of_directory(&path)? } else { self.of_file(&path)? }
        }
        Ok(())
    }

    fn of_names(&mut self, directory: &Path) -> io::Result<()> {
        let (log_name, log) = self.cache.log_of(directory)?;
        let (records, _) = log.as_chunks::<{ 2 * NAME_BYTES }>();
        let kept = if self.is_total { 0 } else { self.random.random_range(0..=records.len()) };
        for (number, record) in records.iter().enumerate().skip(kept).rev() {
            let link = |side| self.cache.unlinked.join(format!("{log_name}.{number}.{side}"));
            let sides = record.chunks(NAME_BYTES).enumerate().filter(|(_, it)| it[1] != 0);
            let names: Vec<_> = sides
                .map(|(side, it)| {
                    let name = String::from_utf8_lossy(&it[1..]);
                    (directory.join(name.trim_end_matches('\0')), (it[0] != 0).then(|| link(side)))
                })
                .collect();
            // A write-back has interrupted this record, so it is durable with all earlier ones.
            if names.iter().flat_map(|(_, former)| former).any(|it| !it.exists()) {
                break;
            }
            for (path, former) in names {
                if path.is_dir() {
                    fs::remove_dir_all(&path)?;
                } else if path.exists() {
                    fs::remove_file(&path)?;
                }
                former.map_or(Ok(()), |former| fs::hard_link(former, &path))?;
                self.changed.push(path);
            }
        }
        Ok(())
    }

    fn of_file(&mut self, path: &Path) -> io::Result<()> {
        let (_, log) = self.cache.log_of(path)?;
        if log.is_empty() {
            return Ok(());
        }
        let latest = fs::read(path)?;
        let mut synced = undo_writes(latest.clone(), &log);
        let length = if self.loses() { synced.len() } else { latest.len() };
        synced.resize(length, 0);
        let file = File::options().write(true).open(path)?;
        file.set_len(length as u64)?;
        let mut has_changed = length != latest.len();
        for (offset, old) in (0..).step_by(SECTOR).zip(synced.chunks(SECTOR)) {
            // What a lost truncation has cut off is always back.
            let new = latest.get(offset..offset + old.len());
            if new.is_none_or(|new| new != old && self.loses()) {
                match file.write_all_at(old, offset as u64) {
                    // A full disk has given the sector to another file, so the truncation was durable.
                    Err(error) if error.kind() == ErrorKind::StorageFull && new.is_none() => {
                        file.set_len(latest.len() as u64)?;
                        break;
                    }
                    written => written?,
                }
                has_changed = true;
            }
        }
        self.changed.extend(has_changed.then(|| path.to_owned()));
        Ok(())
    }
}

/// Returns the contents of a file before the `Write`s of its log. An incomplete last record precedes no change.
fn undo_writes(mut contents: Vec<u8>, mut log: &[u8]) -> Vec<u8> {
    let mut records = Vec::new();
    while let Some((head, rest)) = log.split_first_chunk::<24>() {
        let number = |at: usize| u64::from_ne_bytes(head.as_chunks().0[at]).try_into();
        let [old_size, offset, length]: [usize; 3] =
            [0, 1, 2].map(|at| number(at).expect("a file of the test fits in memory"));
        let Some((old, rest)) = rest.split_at_checked(length) else { break };
        records.push((old_size, offset, old));
        log = rest;
    }
    for (old_size, offset, old) in records.into_iter().rev() {
        contents.resize(old_size, 0);
        if !old.is_empty() {
            contents[offset..][..old.len()].copy_from_slice(old);
        }
    }
    contents
}

#[cfg(all(test, target_os = "linux"))]
mod tests;
