//! The snapshots on a server's disk, for clients that make a backup.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use raft_node::storage::SNAPSHOT_DIRECTORY;
use raft_node::storage::snapshot_store::SnapshotName;

use crate::api::StoredSnapshot;

/// The number of bytes of a snapshot in one answer.
const PART: u64 = 4 << 20;

/// Returns the latest snapshot in a data directory, if there is one.
pub(crate) fn latest(data: &Path) -> io::Result<Option<StoredSnapshot>> {
    let directory = data.join(SNAPSHOT_DIRECTORY);
    let mut latest: Option<SnapshotName> = None;
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name().to_str().and_then(|name| name.parse().ok());
        latest = latest.into_iter().chain(name).max_by_key(|name| name.last_included.index);
    }
    Ok(latest.map(|name| StoredSnapshot {
        name: name.to_string(),
        index: name.last_included.index.0,
        bytes: name.length,
    }))
}

/// Reads a part of a snapshot.
pub(crate) fn part(data: &Path, name: SnapshotName, offset: u64) -> io::Result<Vec<u8>> {
    let path = data.join(SNAPSHOT_DIRECTORY).join(name.to_string());
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut part = Vec::new();
    file.take(PART).read_to_end(&mut part)?;
    Ok(part)
}
