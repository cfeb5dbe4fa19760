//! The connections from other servers, and the latest [health report](crate::messages::health_report) on each.
//!
//! The handshakes limit the number of servers here.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Bytes, Index, NodeId};

use crate::messages::health_report::{HealthReport, REPORT_LIFETIME};
use crate::messages::release::Announcement;
use crate::messages::server_health::ServerHealth;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Age {
    /// The report is too old, or came on an earlier connection.
    #[default]
    Stale,
    /// The replica has not seen the report yet.
    New,
    Since(Duration),
}

#[derive(Debug, Default)]
struct Peer {
    connections: usize,
    /// Whether it has announced its program on the present connection.
    has_announced: bool,
    latest: Option<HealthReport>,
    age: Age,
}

#[derive(Debug, Default)]
pub struct PeerReports(BTreeMap<NodeId, Peer>);

impl PeerReports {
    pub(super) fn set_connected(&mut self, from: NodeId, is_open: bool) {
        let peer = self.0.entry(from).or_default();
        if is_open {
            // It may have been started again, also with another release.
            *peer = Peer {
                connections: peer.connections + 1,
                latest: peer.latest.take(),
                ..Peer::default()
            };
        } else {
            peer.connections -= 1;
        }
    }

    /// Returns the announcement in a report, if it is news.
    pub(super) fn announcement(
        &mut self,
        from: NodeId,
        report: &HealthReport,
    ) -> Option<Announcement> {
        let commands = report.release.as_ref()?.commands;
        let is_first = !std::mem::replace(&mut self.0.entry(from).or_default().has_announced, true);
        let schema = report.schema.clone().or_else(|| is_first.then(Bytes::empty))?;
        Some(Announcement::new(commands, schema))
    }

    /// Returns whether a server has restarted with less than it had applied. That was committed and on its disk.
    pub(super) fn went_back(&self, from: NodeId, report: &HealthReport) -> bool {
        let former = self.0.get(&from).and_then(|it| it.latest.as_ref());
        former.is_some_and(|it| it.start != report.start && it.applied > report.started_with)
    }

    pub(super) fn receive(&mut self, from: NodeId, report: HealthReport) {
        let peer = self.0.entry(from).or_default();
        (peer.latest, peer.age) = (Some(report), Age::New);
    }

    /// Passes the health in new reports on, and lets old reports expire.
    pub(super) fn advance(&mut self, now: Duration, mut note: impl FnMut(NodeId, ServerHealth)) {
        for (&from, peer) in &mut self.0 {
            match peer.age {
                Age::New => {
                    peer.age = Age::Since(now);
                    peer.latest.iter().filter_map(|it| it.health).for_each(|it| note(from, it));
                }
                Age::Since(time) if now >= time + REPORT_LIFETIME => peer.age = Age::Stale,
                Age::Since(_) | Age::Stale => {}
            }
        }
    }

    fn connected(&self, server: NodeId) -> Option<&Peer> {
        self.0.get(&server).filter(|peer| peer.connections > 0)
    }

    pub(super) fn is_connected(&self, server: NodeId) -> bool {
        self.connected(server).is_some()
    }

    /// Returns whether a server is connected, and has a fresh report.
    pub(super) fn is_reporting(&self, server: NodeId) -> bool {
        self.connected(server).is_some_and(|peer| peer.age != Age::Stale)
    }

    /// Returns the latest health report of a server, if it is fresh.
    pub fn report(&self, server: NodeId) -> Option<&HealthReport> {
        self.connected(server).filter(|peer| peer.age != Age::Stale)?.latest.as_ref()
    }

    /// Returns all fresh health reports.
    pub fn reports(&self) -> impl Iterator<Item = &HealthReport> {
        self.0.keys().filter_map(|server| self.report(*server))
    }

    /// Returns the addresses at which other servers have found a server, if not at its usual one.
    pub fn reached_by_others(&self, server: NodeId) -> impl Iterator<Item = &String> {
        self.reports().filter_map(move |it| it.reached.get(&server))
    }

    /// Returns whether a server has applied the log up to `due`. One that is not connected is not judged.
    pub(super) fn has_applied(&self, server: NodeId, due: Index) -> bool {
        !self.is_connected(server)
            || self.report(server).is_some_and(|report| report.applied >= due && !report.restores)
    }
}
