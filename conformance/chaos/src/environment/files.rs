//! Listing, copying and damaging a server's files.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use raft_node_core::storage::ballast;
use rand::RngExt as _;
use rand::rngs::SmallRng;

/// Returns the files below a directory, except ballast files, which hold no data.
pub(crate) fn below(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path());
    let files = entries.flat_map(|it| if it.is_dir() { below(&it) } else { vec![it] });
    let mut files: Vec<_> = files.filter(|it| !it.ends_with(ballast::FILE)).collect();
    files.sort();
    files
}

/// Copies a directory to a new path.
pub(crate) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let mut copy = std::process::Command::new("cp");
    raft_support::process::output(copy.arg("-R").args([from, to]))
        .map(drop)
        .map_err(io::Error::other)
}

/// The contents of some files at one moment.
pub(crate) struct Contents(Vec<(PathBuf, Vec<u8>)>);

impl Contents {
    /// Reads those of the files that exist and are not empty.
    pub(crate) fn of(files: impl IntoIterator<Item = PathBuf>) -> Contents {
        let read = |path| fs::read(&path).ok().filter(|it| !it.is_empty()).map(|it| (path, it));
        Contents(files.into_iter().filter_map(read).collect())
    }

    /// Returns a file whose contents are now nowhere below a directory, under any name.
    pub(crate) fn missing_from(&self, directory: &Path) -> Option<&Path> {
        let Contents(now) = Contents::of(below(directory));
        let missing = self.0.iter().find(|(_, old)| now.iter().all(|(_, new)| new != old));
        missing.map(|(path, _)| path.as_path())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Damage {
    Deleted,
    Emptied,
    Truncated,
    Corrupted,
}

impl Damage {
    pub(crate) const ALL: [Damage; 4] =
        [Damage::Deleted, Damage::Emptied, Damage::Truncated, Damage::Corrupted];

    /// Damages a file in place. The zeros at its end are spared, because a log is preallocated.
    pub(crate) fn apply(self, path: &Path, random: &mut SmallRng) -> io::Result<()> {
        let (bytes, file) = (fs::read(path)?, File::options().write(true).open(path)?);
        let blocks = bytes.chunks(512).rposition(|it| it != [0; 512]).map_or(0, |it| it + 1);
        let last = bytes[..bytes.len().min(512 * blocks)].iter().rposition(|it| *it != 0);
        let offset = random.random_range(0..=last.unwrap_or(0));
        match self {
            Damage::Deleted => fs::remove_file(path),
            Damage::Emptied => file.set_len(0),
            Damage::Truncated => file.set_len(offset as u64),
            Damage::Corrupted => {
                let flipped = bytes.get(offset).unwrap_or(&0) ^ (1 << random.random_range(0..8));
                file.write_all_at(&[flipped], offset as u64)
            }
        }
    }
}
