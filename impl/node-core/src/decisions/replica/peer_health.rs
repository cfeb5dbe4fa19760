//! The health that the other servers have reported. A server that reports none is judged by its log alone.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Index, NodeId};

use crate::messages::health_report::REPORT_LIFETIME;
use crate::messages::server_health::{ServerHealth, SpeedHealth};

/// The time for which a reported speed is valid: a few reports, and less than a disk may hang.
const SPEED_LIFETIME: Duration = Duration::from_millis(700);

/// The time for which a server counts as receiving after the host has said so. The host repeats that with each report.
const RECEIVING_LIFETIME: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct PeerHealth {
    /// The latest report of each server, and the time at which it arrived.
    reports: BTreeMap<NodeId, (Duration, ServerHealth)>,
    applied_elsewhere: Index,
    /// The time at which each server was last known to read a snapshot or a backlog from this one.
    receiving: BTreeMap<NodeId, Duration>,
}

impl PeerHealth {
    pub(super) fn note(&mut self, now: Duration, from: NodeId, health: &ServerHealth) {
        // The entries that the latest report names may still be in flight.
        if let Some((_, former)) = self.reports.insert(from, (now, *health)) {
            self.applied_elsewhere = self.applied_elsewhere.max(former.applied);
        }
    }

    pub(super) fn of(&self, now: Duration, server: NodeId) -> Option<&ServerHealth> {
        let (time, health) = self.reports.get(&server)?;
        (now < *time + REPORT_LIFETIME).then_some(health)
    }

    pub(super) fn note_receiving(&mut self, now: Duration, server: NodeId) {
        self.receiving.insert(server, now);
    }

    /// Returns whether a server reads a snapshot or a backlog from this one. Its reports show that it could answer.
    pub(super) fn is_receiving(&self, now: Duration, server: NodeId) -> bool {
        self.receiving.get(&server).is_some_and(|time| now < *time + RECEIVING_LIFETIME)
            && self.of(now, server).is_some()
    }

    pub(super) fn speed_of(&self, now: Duration, server: NodeId) -> Option<&SpeedHealth> {
        let (time, health) = self.reports.get(&server)?;
        (now < *time + SPEED_LIFETIME).then_some(&health.speed)
    }

    /// Returns whether no server has reported since the start, as in a cluster of one.
    pub(super) fn is_empty(&self) -> bool {
        self.reports.is_empty()
    }

    /// Returns the highest index that another server had applied a report ago.
    pub(super) fn applied_elsewhere(&self) -> Index {
        self.applied_elsewhere
    }
}
