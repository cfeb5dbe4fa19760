//! The file with what the other members have announced of their programs.

use std::collections::BTreeSet;
use std::io;

use raft_core::NodeId;

use super::checksummed;
use super::small_files::SmallFiles;
use crate::messages::release::Announcements;

/// The file with the [`Announcements`].
pub(crate) const FILE: &str = "programs";

/// The announcements, and the members that read format 2. Release 0.6.0 reads past those, and does not write them.
pub(crate) type Announced = (Announcements, BTreeSet<NodeId>);

/// The start has refused a damaged file. One in an unknown format is ignored: the members announce themselves again.
pub(crate) fn read_announcements(files: &SmallFiles) -> Announced {
    let decode = |bytes: Vec<u8>| {
        let if_damaged = "the file is corrupt";
        checksummed::decode(&bytes, if_damaged)
            .or_else(|_| checksummed::decode(&bytes, if_damaged).map(|it| (it, BTreeSet::new())))
    };
    let read = || files.read(FILE)?.map(decode).transpose();
    let read = read().inspect_err(|error| {
        tracing::warn!(
            %error, file = FILE,
            "cannot read the file of the members' versions; ignoring it until it is rewritten"
        );
    });
    read.ok().flatten().unwrap_or_default()
}

pub(crate) fn write_announcements(files: &SmallFiles, announced: &Announced) -> io::Result<()> {
    files.write(FILE, checksummed::encode(announced)?)
}
