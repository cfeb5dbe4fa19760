//! The health that the other servers have reported. A server that reports none is judged by its log alone.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Index, NodeId};

use crate::messages::health_report::REPORT_LIFETIME;
use crate::messages::server_health::{ServerHealth, SpeedHealth};

/// The time for which a reported speed is valid: a few reports, and less than a disk may hang.
const SPEED_LIFETIME: Duration = Duration::from_millis(700);

#[derive(Clone, Debug, Default)]
pub(super) struct PeerHealth {
    /// The latest report of each server, and the time at which it arrived.
    reports: BTreeMap<NodeId, (Duration, ServerHealth)>,
    applied_elsewhere: Index,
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

    pub(super) fn speed_of(&self, now: Duration, server: NodeId) -> Option<&SpeedHealth> {
        let (time, health) = self.reports.get(&server)?;
        (now < *time + SPEED_LIFETIME).then_some(&health.speed)
    }

    /// Returns whether no server has ever reported, as in a cluster of a release without health reports.
    pub(super) fn is_empty(&self) -> bool {
        self.reports.is_empty()
    }

    /// Returns the highest index that another server had applied a report ago.
    pub(super) fn applied_elsewhere(&self) -> Index {
        self.applied_elsewhere
    }
}
