//! The file with what the other members have announced of their programs.

use std::io;

use super::checksummed;
use super::small_files::SmallFiles;
use crate::messages::release::Announcements;

/// The file with the `Announcements`.
pub const FILE: &str = "programs";

/// The start has refused a damaged file. One in an unknown format is ignored: the members announce themselves again.
pub fn read_announcements(files: &SmallFiles) -> Announcements {
    let decode = |bytes: Vec<u8>| checksummed::decode(&bytes, "the file is corrupt");
    let read = || files.read(FILE)?.map(decode).transpose();
    let read = read().inspect_err(|error| {
        tracing::warn!(
            %error, file = FILE,
            "cannot read the file of the members' versions; ignoring it until it is rewritten"
        );
    });
    read.ok().flatten().unwrap_or_default()
}

/// Stores the releases that the members have announced.
pub fn write_announcements(files: &SmallFiles, announced: &Announcements) -> io::Result<()> {
    files.write(FILE, checksummed::encode(announced)?)
}
