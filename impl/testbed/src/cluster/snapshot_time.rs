//! The time that a snapshot takes to be written, received and restored: its size, at the pace of production.

use std::num::NonZeroU64;
use std::time::Duration;

use raft_core::NodeId;
use raft_node_core::decisions::node_stepper::Task;
use raft_node_core::storage::snapshot_store::SnapshotName;

use super::Cluster;
use super::event::Event;
use super::network::place;
use crate::application::Application;

/// The number of times in a second that the pace of a snapshot is adjusted.
const SLICES: u64 = 10;

impl<A: Application> Cluster<A> {
    /// Limits the bytes of a snapshot that a server's disk takes in a second. With a limit, the server also paces its
    /// snapshots by [`Bounds::snapshot_rate`](raft_node_core::Bounds::snapshot_rate), as it does very large ones in production.
    pub fn set_disk_bandwidth(&mut self, id: NodeId, bandwidth: Option<NonZeroU64>) {
        self.hosts[place(id)].troubles.disk_bandwidth = bandwidth;
    }

    fn snapshot_rate(&self, id: NodeId) -> Option<u64> {
        let (host, running) = (self.host(id), self.running(id)?);
        let bandwidth = host.troubles.disk_bandwidth?.get();
        let needed = running.replica.needed_snapshot_rate(host.clock(self.now));
        Some(needed.max(self.options.bounds.snapshot_rate).clamp(1, bandwidth))
    }

    /// Returns the time that a server takes for a part of a snapshot at the moment.
    pub(super) fn snapshot_time(&self, id: NodeId, bytes: u64) -> Duration {
        Duration::from_micros(self.snapshot_rate(id).map_or(0, |rate| bytes * 1_000_000 / rate))
    }

    /// If an event ends the work on a snapshot of which bytes are left, does a slice of that, and returns its time.
    pub(super) fn work_on_snapshot(&mut self, id: NodeId, event: &Event) -> Option<Duration> {
        let max = self.snapshot_rate(id)?.div_ceil(SLICES);
        let host = &mut self.hosts[place(id)];
        let running = host.running.as_ref()?;
        let left = match (event, &running.storing, running.tasks.front()) {
            (Event::Store { .. }, Some(storing), _) => {
                if host.volatile.unwritten.is_none() {
                    let mut bytes = Vec::new();
                    storing.view.write_to(&mut bytes).ok()?;
                    host.volatile.unwritten = Some(bytes.len() as u64);
                }
                &mut host.volatile.unwritten
            }
            (Event::Apply { .. }, _, Some(Task::Restore(snapshot))) => {
                host.volatile.unrestored.get_or_insert(SnapshotName::of(snapshot).ok()?.length);
                &mut host.volatile.unrestored
            }
            _ => return None,
        };
        let bytes = left.take().filter(|bytes| *bytes > 0)?;
        *left = Some(bytes.saturating_sub(max));
        Some(self.snapshot_time(id, bytes.min(max)))
    }
}
