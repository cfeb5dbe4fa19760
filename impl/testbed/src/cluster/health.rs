//! Disks that are full, state machines that stall, and the way in which servers learn that of each other.

use std::time::Duration;

use raft_core::NodeId;
use raft_node::Space;

use super::Cluster;
use super::network::place;
use crate::application::Application;

/// The time between two health reports, as in production.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);

const RESERVE: u64 = 1 << 20;

impl<A: Application> Cluster<A> {
    /// Fills a server's disk, or gives it space again. The reserve that is left takes the writes of the log and of the
    /// state machine, and no snapshot.
    pub fn set_disk_full(&mut self, id: NodeId, full: bool) {
        self.set_free_space(id, full.then_some(RESERVE));
    }

    /// Keeps this many bytes free on a server's disk, whatever it writes. None stands for a disk without limit.
    pub fn set_free_space(&mut self, id: NodeId, bytes: Option<u64>) {
        self.hosts[place(id)].troubles.free_space = bytes;
    }

    /// Makes a server's state machine stall in its next task, or lets it go on.
    pub fn set_machine_stalls(&mut self, id: NodeId, stalls: bool) {
        let host = &mut self.hosts[place(id)];
        host.troubles.machine_stalls = stalls;
        if let Some(event) = host.stalled.take_if(|_| !stalls) {
            self.events.push(self.now, event);
        }
    }

    /// Lets a server measure its disk, and tell its condition to the servers that it reaches.
    pub(super) fn spread_condition(&mut self, id: NodeId) {
        let host = &mut self.hosts[place(id)];
        let clock = host.clock(self.now);
        let Some(running) = &mut host.running else { return };
        let free = host.troubles.free_space.unwrap_or(RESERVE + (1 << 40));
        let applied = running.replica.stepper().node().last_applied;
        running.snapshots.allow(free.saturating_sub(RESERVE));
        running.replica.space_measured(Space { free, reserve: RESERVE }, applied);
        let condition = running.replica.health(clock);
        let (time, former) = host.health_report;
        if self.now < time + REPORT_INTERVAL && !condition.is_news(&former) {
            return;
        }
        host.health_report = (self.now, condition);
        for other in &mut self.hosts {
            let hears = other.id() != id && self.network.connects(id, other.id());
            if let Some((running, clock)) = other.awake(self.now).filter(|_| hears) {
                running.replica.note_health(clock, id, condition);
            }
        }
    }
}
