//! The snapshots on a server's disk, for clients that make a backup.
//!
//! The node deletes a snapshot when it has a later one. A download keeps the file open, so it stays readable.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::NodeId;
use raft_node::{NodeHandle, Space};
use raft_node_core::storage::SNAPSHOT_DIRECTORY;
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::threads::lock::Locked as _;

use crate::api::StoredSnapshot;

/// The number of bytes of a snapshot in one answer.
const PART: u64 = 1 << 20;

/// The number of snapshots that are kept open. Beyond it, the one that was read least recently gives way.
const MAX_OPEN: usize = 3;

/// The time without a request after which a download counts as abandoned. A part takes that long at 14 kbit/s.
const ABANDONED: Duration = Duration::from_mins(10);

/// The snapshots that clients are downloading. The one that was read last is last.
#[derive(Debug, Default)]
pub(crate) struct Downloads(Mutex<Vec<Download>>);

#[derive(Debug)]
struct Download {
    name: SnapshotName,
    file: Arc<File>,
    /// The clients that have read its beginning, and not its end.
    clients: usize,
    last_read: Instant,
}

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

impl Downloads {
    /// Reads a part of a snapshot. The part is empty at its end.
    pub(crate) fn part(&self, data: &Path, name: SnapshotName, offset: u64) -> io::Result<Vec<u8>> {
        let open = self.0.locked().iter().find(|it| it.name == name).map(|it| it.file.clone());
        let path = data.join(SNAPSHOT_DIRECTORY).join(name.to_string());
        let file = open.map_or_else(|| File::open(path).map(Arc::new), Ok)?;
        let length = file.metadata()?.len().saturating_sub(offset).min(PART);
        // Closing a deleted file waits for the disk, so that happens outside the lock.
        drop(self.note_read(name, &file, offset == 0, length == 0));
        let mut part = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_exact_at(&mut part, offset).map(|()| part)
    }

    /// Returns the download that has to give way, if any.
    fn note_read(
        &self,
        name: SnapshotName,
        file: &Arc<File>,
        is_first: bool,
        is_last: bool,
    ) -> Option<Download> {
        let mut open = self.0.locked();
        let known = open.extract_if(.., |it| it.name == name).next();
        let clients =
            known.map_or(1, |it| it.clients + usize::from(is_first)) - usize::from(is_last);
        if clients > 0 {
            open.push(Download { name, file: file.clone(), clients, last_read: Instant::now() });
        }
        (open.len() > MAX_OPEN).then(|| open.remove(0))
    }

    /// Keeps closing the files of abandoned downloads. While server `id` may refuse a write for lack of space, it closes all: a
    /// backup that has to begin again is a lesser harm than refused writes.
    pub(crate) async fn expire(&self, node: &NodeHandle, id: NodeId) {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let lacks_space = node.space(id).is_some_and(Space::is_tight);
            let is_over = |it: &mut Download| lacks_space || it.last_read.elapsed() >= ABANDONED;
            let ended: Vec<_> = self.0.locked().extract_if(.., is_over).collect();
            if !ended.is_empty() {
                tokio::task::spawn_blocking(|| drop(ended));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Begins to download a snapshot as so many clients, and deletes it. Returns a function that reads at an offset.
    fn deleted(all: &Downloads, index: usize, clients: usize) -> impl Fn(u64) -> Option<Vec<u8>> {
        let (data, name) = (tempfile::tempdir().unwrap(), format!("snapshot-{index}-1-5-00000000"));
        let path = data.path().join(SNAPSHOT_DIRECTORY).join(&name);
        fs::create_dir(path.parent().unwrap()).and_then(|()| fs::write(&path, "state")).unwrap();
        let read = move |offset| all.part(data.path(), name.parse().unwrap(), offset).ok();
        assert!((0..clients).all(|_| read(0).is_some()));
        fs::remove_file(path).unwrap();
        read
    }

    #[test]
    fn a_deleted_snapshot_stays_readable_until_its_last_client_has_read_the_end() {
        let downloads = Downloads::default();
        let parts = [5, 3, 5, 3].map(deleted(&downloads, 1, 2));
        assert_eq!(parts, [Some(vec![]), Some(b"te".to_vec()), Some(vec![]), None]);
    }

    #[test]
    fn beyond_the_limit_the_snapshot_that_was_read_least_recently_is_closed() {
        let downloads = Downloads::default();
        let [first, second, _third] = [1, 2, MAX_OPEN].map(|index| deleted(&downloads, index, 1));
        first(1).unwrap();
        let _fourth = deleted(&downloads, MAX_OPEN + 1, 1);
        assert!(first(2).is_some() && second(2).is_none());
    }
}
