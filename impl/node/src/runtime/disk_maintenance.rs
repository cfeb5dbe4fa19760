//! The thread that maintains the data directory: it measures the space, removes abandoned snapshots, and stores
//! the alarms, announcements and ages of commits. Each of these can block for any time.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use raft_node_core::Space;
use raft_node_core::decisions::replica::HOUSEKEEPING;
use raft_node_core::metrics::set_gauge;
use raft_node_core::storage::announcements_file::write_announcements;
use raft_node_core::storage::ballast::{self, Ballast, free_bytes};
use raft_node_core::storage::commit_ages_file;
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::threads::lock::Locked as _;

use crate::interface::handle::SharedHooks;
use crate::net::SharedMonitor;
use crate::threads::panic_supervisor::Supervisor;
use crate::threads::system;

/// The reserve of a server without data. Snapshots leave half of it to the log and the state machine.
const LEAST_RESERVE: u64 = 16 << 20;

/// The time after which the part of a snapshot is removed if no leader has continued it.
const ABANDONED: Duration = Duration::from_mins(10);

/// The time between two writes of the ages of commits. After a crash of all servers, keys seem younger by up to this.
const AGES_INTERVAL: Duration = Duration::from_secs(3);

/// Works until this is dropped.
pub(crate) struct DiskMaintenance {
    _goes_on: SyncSender<()>,
}

impl DiskMaintenance {
    pub(crate) fn start(
        files: Arc<SmallFiles>,
        ballast: Option<Arc<Ballast>>,
        snapshots: SnapshotStore,
        monitor: SharedMonitor,
        hooks: SharedHooks,
        supervisor: &Supervisor,
    ) -> DiskMaintenance {
        let (goes_on, ended) = sync_channel(0);
        let mut stored = monitor.lock().stored_alarms().clone();
        let mut announced = monitor.lock().announcements.clone();
        let (mut ages, mut next_ages) = (Vec::new(), system::now());
        let watch = move || {
            loop {
                measure(&files, ballast.as_deref(), &snapshots, &monitor, &hooks);
                let applied = monitor.lock().own.applied;
                if let Err(error) = snapshots.remove_abandoned(applied, ABANDONED) {
                    tracing::debug!(%error, "cannot remove an abandoned partial snapshot");
                }
                let is_last =
                    system::receive(&ended, HOUSEKEEPING) != Err(RecvTimeoutError::Timeout);
                let stored_alarms = monitor.lock().stored_alarms().clone();
                // After a failure, the next round tries again.
                if stored_alarms != stored && stored_alarms.write(&files).is_ok() {
                    stored = stored_alarms;
                }
                let announcements = monitor.lock().announcements.clone();
                if announcements != announced && write_announcements(&files, &announcements).is_ok()
                {
                    announced = announcements;
                }
                if is_last || system::now() >= next_ages {
                    next_ages = system::now() + AGES_INTERVAL;
                    let latest = monitor.lock().own.commit_ages.clone();
                    if std::mem::replace(&mut ages, latest) != ages {
                        commit_ages_file::write(&*files.directory, &ages);
                    }
                }
                if is_last {
                    return;
                }
            }
        };
        supervisor.thread("raft-maintain", watch).expect("the system has room for a thread");
        DiskMaintenance { _goes_on: goes_on }
    }
}

/// Gives the monitor a measurement of the space. A disk that cannot be measured refuses nothing, or no write would ever succeed.
pub(super) fn measure(
    files: &SmallFiles,
    ballast: Option<&Ballast>,
    snapshots: &SnapshotStore,
    monitor: &SharedMonitor,
    hooks: &SharedHooks,
) {
    if let Err(error) = try_measure(&files.directory.path(""), ballast, snapshots, monitor, hooks) {
        tracing::debug!(%error, "cannot determine the free disk space");
    }
}

fn try_measure(
    data: &Path,
    ballast: Option<&Ballast>,
    snapshots: &SnapshotStore,
    monitor: &SharedMonitor,
    hooks: &SharedHooks,
) -> io::Result<()> {
    let applied = monitor.lock().own.applied;
    let (needed, adjustment) =
        (monitor.lock().summary.needed_space, hooks.locked().adjust_space.clone());
    let free = free_bytes(data)?;
    let missing = ballast.map_or(0, |it| it.refill(ballast::SIZE, free));
    // A state in memory gives space back only through a snapshot, so a small one may use the ballast.
    snapshots.allow(
        free.saturating_sub(LEAST_RESERVE / 2).max(ballast.map_or(0, |_| ballast::SIZE / 2)),
    );
    // A snapshot that is being written uses the reserve, so that part is not reserved once more.
    let reserve = LEAST_RESERVE + missing + needed.saturating_sub(snapshots.bytes()?);
    let space = Space { free, reserve };
    let space = adjustment.map_or(space, |adjustment| adjustment(space));
    set_gauge("raft_disk_free_bytes", &[], space.free);
    set_gauge("raft_disk_reserve_bytes", &[], space.reserve);
    monitor.lock().measured = Some((space, applied));
    Ok(())
}
