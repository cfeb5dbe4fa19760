//! A temporary file for bytes that would otherwise have to stay in memory.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use super::ballast::{free_bytes, largest_file};
use super::directory::for_the_owner_alone;

/// The file may take one of this many parts of the free space, so that it is never what fills the disk.
const SHARE: u64 = 8;

/// Creates a file for up to `bytes`, and unlinks it, so that not even a crash leaves its contents behind.
///
/// # Errors
///
/// The disk is short of space, or the file cannot be created.
pub fn spill_file(directory: &Path, bytes: u64) -> io::Result<File> {
    if bytes > largest_file().min(free_bytes(directory)? / SHARE) {
        return Err(ErrorKind::StorageFull.into());
    }
    let path = directory.join(format!("spill-{:016x}", rand::random::<u64>()));
    let file = for_the_owner_alone().read(true).write(true).create_new(true).open(&path)?;
    fs::remove_file(path).map(|()| file)
}
