//! The thread that measures the space on the disk. A file system can take any time for that.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};

use crate::monitor::SharedMonitor;
use crate::panic_supervisor::Supervisor;
use crate::replica::HOUSEKEEPING;
use crate::snapshot_store::SnapshotStore;
use crate::space::Space;

/// The reserve of a server without data. Snapshots leave half of it to the log and the state machine.
const LEAST_RESERVE: u64 = 16 << 20;

/// Measures until this is dropped.
pub(crate) struct SpaceWatch {
    _goes_on: SyncSender<()>,
}

impl SpaceWatch {
    pub(crate) fn start(
        data: PathBuf,
        snapshots: SnapshotStore,
        monitor: SharedMonitor,
        supervisor: &Supervisor,
    ) -> SpaceWatch {
        let (goes_on, ended) = sync_channel(0);
        let watch = move || {
            loop {
                if let Err(error) = measure(&data, &snapshots, &monitor) {
                    tracing::debug!(%error, "the space on the disk is not known");
                }
                if ended.recv_timeout(HOUSEKEEPING) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        };
        supervisor.thread("raft-space", watch).expect("the system has room for a thread");
        SpaceWatch { _goes_on: goes_on }
    }
}

#[expect(clippy::cast_precision_loss, reason = "a gauge's values are floating point")]
fn measure(data: &Path, snapshots: &SnapshotStore, monitor: &SharedMonitor) -> io::Result<()> {
    let (applied, needed, adjustment) = {
        let monitor = monitor.lock();
        (monitor.own.applied, monitor.needed_space, monitor.adjustment.clone())
    };
    let free = free_bytes(data)?;
    snapshots.allow(free.saturating_sub(LEAST_RESERVE / 2));
    // A snapshot that is being written uses the reserve, so that part is not reserved once more.
    let reserve = LEAST_RESERVE + needed.saturating_sub(snapshots.bytes()?);
    let space = Space { free, reserve };
    let space = adjustment.map_or(space, |adjustment| adjustment.0(space));
    metrics::gauge!("raft_disk_free_bytes").set(space.free as f64);
    metrics::gauge!("raft_disk_reserve_bytes").set(space.reserve as f64);
    monitor.lock().measured = Some((space, applied));
    Ok(())
}

#[cfg(unix)]
fn free_bytes(path: &Path) -> io::Result<u64> {
    let found = rustix::fs::statvfs(path)?;
    // Some file systems, such as ramfs, have no size.
    if found.f_blocks == 0 {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}

#[cfg(not(unix))]
fn free_bytes(_: &Path) -> io::Result<u64> {
    Err(io::ErrorKind::Unsupported.into())
}
