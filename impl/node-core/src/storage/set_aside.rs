//! Keeps the data that a salvage or self-healing replaces. It may be the last copy of some writes.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::directory::{Directory, OsDirectory};

/// The beginning of the names of the directories with such data. A number follows.
pub const PREFIX: &str = "damaged-";

/// Moves `name` into a new directory `damaged-N` inside `home`, and returns that directory.
///
/// # Errors
///
/// Any error of the file system.
pub fn move_aside(home: &Path, name: &str) -> io::Result<PathBuf> {
    let aside = home.join(unused_name(home, PREFIX, 1)?);
    move_durably(home, &aside, name).map(|()| aside)
}

/// Moves `name`, if it exists, from one directory to another.
///
/// # Errors
///
/// Any error of the file system.
pub fn move_durably(from: &Path, to: &Path, name: &str) -> io::Result<()> {
    move_between(&*OsDirectory::at(from)?, &*OsDirectory::at(to)?, name)
}

pub(super) fn move_between(from: &dyn Directory, to: &dyn Directory, name: &str) -> io::Result<()> {
    match fs::rename(from.path(name), to.path(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        moved => moved?,
    }
    to.sync().and_then(|()| from.sync())
}

/// Returns the prefix with the first number, from this one on, that nothing in `home` has as its name.
pub fn unused_name(home: &Path, prefix: &str, mut number: u64) -> io::Result<String> {
    while home.join(format!("{prefix}{number}")).try_exists()? {
        number += 1;
    }
    Ok(format!("{prefix}{number}"))
}
