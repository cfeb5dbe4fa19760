//! The room on the disk: how much has to stay free, and when deleted values give theirs back.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::{Index, NodeId};
use raft_node::{NodeHandle, NodeStatus, Space};
use raft_node_core::storage::snapshot_store::SnapshotName;
use raft_node_core::storage::{LOG_FILES, SNAPSHOT_DIRECTORY, ballast};
use raft_node_core::threads::lock::Locked as _;

use super::volume::{STORE_DIRECTORY, Volume};
use crate::config::Settings;
use crate::store::{SharedUsage, Usage};

/// The fewest bytes that are worth a sync, a compaction or a snapshot.
const WORTHWHILE: u64 = 4 << 20;

/// The largest state that a leader compacts without need. Its clients wait meanwhile.
const QUICKLY_COMPACTED: u64 = 128 << 20;

/// The time without a new entry after which a server is idle.
const IDLE: Duration = Duration::from_secs(3);

/// The time between two looks for room to give back.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Manages the space on a server's disk.
#[derive(Debug)]
pub(crate) struct SpaceManager {
    id: NodeId,
    data: PathBuf,
    pub(crate) volume: Arc<Volume>,
    pub(crate) usage: SharedUsage,
    /// The configured part of the reserve.
    margin: u64,
    /// The most that the store keeps in memory without having written it: half of its cache.
    write_buffer: u64,
    /// The bytes of a log that an idle server replaces, unless its state is far larger.
    long_log: u64,
    /// The result of the latest look at the disk.
    snapshots: Mutex<Snapshots>,
}

/// The files in the directory of snapshots.
#[derive(Clone, Copy, Debug, Default)]
struct Snapshots {
    files: usize,
    largest: u64,
    /// The bytes of those that are being taken or received.
    unfinished: u64,
}

impl SpaceManager {
    pub(crate) fn new(
        settings: &Settings,
        volume: Arc<Volume>,
        usage: SharedUsage,
    ) -> Arc<SpaceManager> {
        let Settings { config, serving } = settings;
        let manager = SpaceManager {
            id: NodeId(config.id),
            data: config.data.clone(),
            volume,
            usage,
            margin: serving.reserve_mib << 20,
            write_buffer: serving.cache_bytes(config.cache_mib) as u64 / 2,
            long_log: config.snapshots.log_mib << 21,
            snapshots: Mutex::default(),
        };
        // A start may restore a snapshot before the node measures anything.
        if let Ok(disk) = rustix::fs::statvfs(&config.data) {
            manager.look_at_snapshots(disk.f_bavail.saturating_mul(disk.f_frsize));
        }
        Arc::new(manager)
    }

    /// Returns the most bytes that the store may have in memory and not in its file.
    pub(crate) fn buffered(&self, usage: Usage) -> u64 {
        usage.unsynced.min(self.write_buffer)
    }

    /// Returns whether a snapshot was being written at the latest look at the disk.
    pub(crate) fn writes_snapshot(&self) -> bool {
        self.snapshots.locked().unfinished > 0
    }

    /// Keeps the spare room, and returns the space with the reserve that this store needs. Waits for the disk.
    pub(crate) fn measure(&self, mut space: Space) -> Space {
        let usage = *self.usage.lock();
        let unwritten = self.buffered(usage);
        let largest_file = rlimit::Resource::FSIZE.get_soft().unwrap_or(rlimit::INFINITY);
        let missing =
            self.volume.ballast.refill((1 + unwritten / ballast::SIZE) * ballast::SIZE, space.free);
        // The next snapshot is written while the last one is there. Log and store grow meanwhile.
        let snapshot = usage.bytes.saturating_sub(self.look_at_snapshots(space.free).unfinished);
        space.reserve = snapshot + usage.bytes / 4 + missing + self.margin;
        if largest_file != rlimit::INFINITY {
            // The file of the store grows by doubling its length.
            let store =
                files(&self.data.join(STORE_DIRECTORY)).map(|(_, bytes)| 2 * (bytes + unwritten));
            let logs = files(&self.data).filter(|(name, _)| LOG_FILES.contains(&name.as_str()));
            let largest = store.chain(logs.map(|(_, bytes)| bytes)).max().unwrap_or(0);
            space.free = space.free.min(largest_file.saturating_sub(largest));
        }
        space
    }

    /// Measures the snapshots, and tells the store whether it has room to restore one.
    fn look_at_snapshots(&self, free: u64) -> Snapshots {
        let mut snapshots = Snapshots::default();
        for (name, bytes) in files(&self.data.join(SNAPSHOT_DIRECTORY)) {
            snapshots.files += 1;
            snapshots.largest = snapshots.largest.max(bytes);
            if name.parse::<SnapshotName>().is_err() {
                snapshots.unfinished += bytes;
            }
        }
        self.usage.lock().lacks_room_for_two = free < 3 * snapshots.largest + self.margin;
        *self.snapshots.locked() = snapshots;
        snapshots
    }

    /// Gives room back whenever that is due, until the node has stopped.
    pub(crate) async fn reclaim(&self, node: &NodeHandle) {
        let (mut applied, mut since) = (Index::ZERO, Instant::now());
        while let Some(status) = node.status().await {
            if status.applied_index != applied {
                (applied, since) = (status.applied_index, Instant::now());
            }
            if let Some(space) = node.space(self.id) {
                let (usage, is_idle) = (*self.usage.lock(), since.elapsed() >= IDLE);
                let compacts = is_compaction_due(usage, space, &status, is_idle);
                self.usage.lock().wants_compaction = compacts;
                // The store uses the pages of changed values again only after a sync.
                let buffer_may_not_fit = space.free < space.reserve + self.write_buffer;
                if compacts || buffer_may_not_fit && usage.unsynced >= WORTHWHILE {
                    node.sync_state();
                }
                if is_idle && self.is_snapshot_due(usage, &status) {
                    node.take_snapshot().await;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns whether most of what the snapshot and the log hold is deleted or overwritten, or a burst has left
    /// a long log, which every start would read.
    fn is_snapshot_due(&self, usage: Usage, status: &NodeStatus) -> bool {
        let snapshots = *self.snapshots.locked();
        let is_obsolete = snapshots.largest + status.log_bytes > 2 * (usage.bytes + WORTHWHILE);
        let is_long = status.log_bytes > self.long_log.max(usage.bytes / 32);
        // With more files, the last snapshot has not replaced its predecessor yet.
        snapshots.files <= 1 && (is_obsolete || is_long)
    }
}

/// Returns whether the store should compact its file. It neither reads nor applies meanwhile.
fn is_compaction_due(usage: Usage, space: Space, status: &NodeStatus, is_idle: bool) -> bool {
    let has_lost = |part: u64| usage.peak - usage.bytes >= WORTHWHILE.max(usage.peak / part);
    if space.is_tight() {
        return has_lost(4);
    }
    let could_transfer = status.role == "leader" && status.membership.voters.len() > 1;
    is_idle && has_lost(2) && (usage.bytes <= QUICKLY_COMPACTED || !could_transfer)
}

/// Returns the names of the files in a directory, with the bytes that they take on the disk. Leaves out what cannot
/// be read: files come and go meanwhile.
fn files(directory: &Path) -> impl Iterator<Item = (String, u64)> + use<> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        Some((entry.file_name().into_string().ok()?, entry.metadata().ok()?.blocks() * 512))
    })
}
