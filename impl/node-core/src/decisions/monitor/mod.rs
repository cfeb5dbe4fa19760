//! What servers tell each other outside Raft, and what follows from it: consistency checks, new addresses and alarms.
//!
//! A [`Monitor`] stands beside a [`Replica`]. In each turn, its host [passes the reports on](Monitor::pass_reports),
//! advances the replica, and [advances](Monitor::advance) the monitor before it takes the replica's effects: a leader names
//! the index of a consistency check before it sends later entries, and a follower heeds that index before it applies them.
//! No safety property of Raft depends on the monitor.

mod address_changes;
mod alarms;
mod consistency_check;
mod links;
mod peer_reports;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{Index, LogPosition, Node, NodeId};

use super::lifecycle::Fence;
use super::lifecycle::handshake::Mismatch;
use super::replica::Replica;
use super::replica::consensus::Consensus as _;
use super::replica::health::Summary;
pub use crate::messages::digest::ComparisonId;
use crate::messages::digest::Digest;
pub use crate::messages::health_report::HealthReport;
use crate::messages::health_report::REPORT_INTERVAL;
use crate::messages::release::{Announcement, Announcements};
pub use crate::types::StoredAlarms;
use crate::types::{
    Alarm, Members, NodeStatus, Order, Overview, Replication, RestoreChanges, SnapshotName, Space,
};
use address_changes::AddressChanges;
use alarms::Alarms;
pub use consistency_check::Comparison;
use consistency_check::ConsistencyCheck;
pub use links::{Link, Links, Refused};
use peer_reports::PeerReports;

/// An effect of a monitor.
#[derive(Debug)]
pub enum MonitorEffect {
    /// Send a health report to these servers. It may be lost.
    Report(Vec<NodeId>, Box<HealthReport>),
    /// Compute the digest of the state at the index of a consistency check, then call [`Monitor::digested`].
    Digest(ComparisonId),
    /// Report the digest as missing, unless the state has reached that index.
    GiveUpDigest,
    /// Make the state machine durable.
    SyncState,
}

/// What a server knows of the others beyond Raft.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Monitor {
    /// This server's latest health report, with the news for the next one.
    pub own: HealthReport,
    /// Whether the next report is due at once, and when it is due otherwise.
    pub is_urgent: bool,
    next_report: Duration,
    /// The health that the other servers have reported.
    pub peers: PeerReports,
    /// The comparison of the members' states.
    pub consistency: ConsistencyCheck,
    /// The members' new addresses.
    pub addresses: AddressChanges,
    /// The alarms that are raised.
    pub alarms: Alarms,
    /// The replica's latest summary of itself.
    pub summary: Summary,
    /// What this server has announced, if it belongs to a service, and what the others have.
    pub program: Option<Announcement>,
    /// The releases that the members have announced.
    pub announcements: Announcements,
    all_upgraded: bool,
    /// This server, if another one has told it that it was removed.
    pub removed: Option<NodeId>,
    /// The last entry of this server's log.
    pub last_entry: LogPosition,
    /// The backups in the handshakes of members that were rejected.
    pub refused_backups: BTreeMap<NodeId, SnapshotName>,
    /// A measurement of the disk for the replica, with an index that was applied before it.
    pub measured: Option<(Space, Index)>,
    /// Whether the state machine should make its state durable.
    pub wants_sync: bool,
    /// Whether the latest scrub has found damage that it could not repair.
    pub has_damaged_file: bool,
    /// The changes that a restore has made to the state, or would make.
    pub restore_changes: Option<Arc<RestoreChanges>>,
}

impl Monitor {
    /// Creates the monitor of a server that starts. `start` is a fresh random number, and `epoch` is the time from 1970 to
    /// the origin of the replica's time.
    pub fn new(node: &Node, start: u64, epoch: Duration, stored: StoredAlarms) -> Monitor {
        let started_with = node.log.last_index();
        let own = HealthReport { start, started_with, ..HealthReport::default() };
        let alarms = Alarms::new(epoch, stored);
        Monitor { own, alarms, last_entry: node.log.last(), ..Monitor::default() }
    }

    /// Notes that a connection for messages from a server has opened or closed.
    pub fn set_connected(&mut self, from: NodeId, is_open: bool) {
        self.peers.set_connected(from, is_open);
        // The new peer needs a report at once.
        self.is_urgent |= is_open;
    }

    /// Takes the health report of a connected server.
    pub fn receive_report(&mut self, from: NodeId, report: HealthReport) {
        if let Some(announcement) = self.peers.announcement(from, &report) {
            self.announcements.insert(from, announcement);
            self.is_urgent = true;
        }
        if self.peers.went_back(from, &report) {
            self.alarms.note_went_back(from);
            tracing::error!(
                server = %from,
                "a member restarted with an older copy of its data; find out what reverted its \
                 disk, and replace the server"
            );
        }
        self.peers.receive(from, report);
    }

    /// Makes this server begin consistency checks from time to time while it leads.
    pub fn compare_regularly(&mut self) {
        self.consistency.repeat();
    }

    /// Takes this server's digest, unless another consistency check has begun.
    pub fn digested(&mut self, round: ComparisonId, digest: Digest, order: Option<Order>) {
        self.is_urgent |= self.consistency.note_digest(round, digest, order);
    }

    /// Returns the alarms that have to be on the disk.
    pub fn stored_alarms(&self) -> &StoredAlarms {
        self.alarms.stored()
    }

    /// Gives the replica the health in the reports that have arrived.
    pub fn pass_reports(&mut self, now: Duration, replica: &mut Replica) {
        self.peers.advance(now, |from, health| replica.note_health(now, from, health));
    }

    /// Does what is due. `links` is called only when a report is due.
    pub fn advance(
        &mut self,
        now: Duration,
        replica: &mut Replica,
        links: impl FnOnce(&Replica) -> Links,
    ) -> Vec<MonitorEffect> {
        self.alarms.set_time(now);
        if let Some(sender) = replica.take_snapshot_sender() {
            let original = self.peers.report(sender).and_then(|it| it.copied_from);
            self.alarms.note_copy_of(original.unwrap_or(sender));
            self.consistency.forget_digest();
        }
        if let Some((space, applied)) = self.measured.take() {
            replica.space_measured(space, applied);
            self.summary = replica.summary(now);
        }
        self.follow_restore_changes(replica);
        let node = replica.stepper().node();
        (self.own.applied, self.last_entry) = (node.last_applied, node.log.last());
        let round = self.consistency.advance(now, replica, &self.peers, self.own.start);
        let is_due = std::mem::take(&mut self.is_urgent)
            || now >= self.next_report
            || round.is_some()
            || self.own.health.as_ref().is_none_or(|it| it.urgent() != replica.urgent_health(now))
            || self.summary.has_caught_up != replica.has_caught_up()
            || self.summary.leads != replica.leads();
        let mut effects = Vec::from_iter(round.map(MonitorEffect::Digest));
        effects.extend(std::mem::take(&mut self.wants_sync).then_some(MonitorEffect::SyncState));
        if is_due {
            effects.extend(self.consistency.is_overdue(now).then_some(MonitorEffect::GiveUpDigest));
            let links = links(replica);
            effects.push(self.report(now, replica, &links));
        }
        effects
    }

    /// Keeps a state that a restore has changed from answering, and asks for the consistency check that can end that.
    fn follow_restore_changes(&mut self, replica: &mut Replica) {
        let is_unconfirmed = self.restore_changes.as_ref().is_some_and(|it| it.is_unconfirmed());
        replica.set_unconfirmed(is_unconfirmed);
        // A server that is behind would miss the check.
        let awaits_check = is_unconfirmed && replica.has_caught_up() && !replica.restores();
        self.is_urgent |=
            std::mem::replace(&mut self.own.awaits_check, awaits_check) != awaits_check;
    }

    /// Draws the conclusions from the reports of the others, and returns its own.
    fn report(&mut self, now: Duration, replica: &mut Replica, links: &Links) -> MonitorEffect {
        let (id, members) = (replica.id(), Members::of(replica.stepper().node()));
        self.next_report = now + REPORT_INTERVAL;
        (self.own.digest, self.own.order) = self.consistency.own();
        let (own, membership) = ((id, &self.own), &*members.membership);
        if let Some(it) =
            self.consistency.compare(now, own, membership, &self.peers, self.alarms.stored())
        {
            self.alarms.follow_consistency_check(own, membership, &self.peers, it);
            if let Some(changes) = self.restore_changes.as_ref().filter(|_| it.confirms(id)) {
                changes.confirm(it.index);
            }
        }
        self.follow_restore_changes(replica);
        let reports = self.peers.reports().chain([&self.own]);
        self.consistency.note_awaiting(now, replica, reports.filter(|it| it.awaits_check).count());
        links.receiving().for_each(|it| replica.note_receiving(now, it));
        self.alarms.follow_commits(replica);
        replica.set_verdict(self.alarms.verdict(id));
        replica.take_went_back().into_iter().for_each(|it| self.alarms.note_went_back(it));
        self.announcements.retain(|id, _| !members.have_removed(*id));
        let is_upgraded = |id| self.announcements.get(&id) == self.program.as_ref();
        self.all_upgraded = self.program.is_some()
            && !membership.voters.is_empty()
            && replica.stepper().node().peers().all(is_upgraded);
        self.own.reached = links.reached().map(|(id, at)| (id, at.clone())).collect();
        self.addresses.advance(now, replica, &members, &self.own, &self.peers, links);
        self.removed = replica.fence().is_some_and(Fence::is_removal).then_some(id);
        self.summary = replica.summary(now);
        let health = replica.health(now);
        alarms::log_slowness(&self.own.health.replace(health).unwrap_or_default(), &health);
        (self.own.copied_from, self.own.restores) =
            (self.stored_alarms().copied_from, replica.restores());
        let receivers = links.dialled().filter(|id| self.peers.is_connected(*id));
        MonitorEffect::Report(receivers.collect(), Box::new(self.own.clone()))
    }

    /// Returns whether a server is connected and reporting, and is not known to be at another address than its usual one.
    pub fn is_in_contact(&self, server: NodeId) -> bool {
        self.peers.is_reporting(server) && !self.own.reached.contains_key(&server)
    }

    /// Returns what a program sees of this server.
    pub fn overview(&self, replica: &Replica, members: &Members) -> Overview {
        let is_removed = self.removed.is_some() || members.have_removed(replica.id());
        Overview { is_removed, all_upgraded: self.all_upgraded, ..replica.overview() }
    }

    /// Returns the replica's status, corrected by what the connections and the reports show, and the active alarms.
    pub fn status(
        &self,
        now: Duration,
        replica: &Replica,
        links: &Links,
    ) -> (NodeStatus, Vec<(NodeId, Alarm)>) {
        let mut status = replica.status(now);
        status.is_damaged |= self.has_damaged_file;
        let mut alarms = self.alarms.active(replica, &status, &self.peers, &self.addresses, links);
        let change = self.restore_changes.as_ref().and_then(|it| it.latest());
        alarms.extend(change.map(|it| (replica.id(), Alarm::Normalised(it))));
        // A server that knows of its removal stops dialling, so its links no longer show the refusal.
        let removal = matches!(replica.fence(), Some(Fence::Removed(_)))
            .then(|| Mismatch::Removed(replica.id()).to_string());
        for (&id, peer) in &mut status.peers {
            let link = links.peers.get(&id).cloned().unwrap_or_default();
            let is_refused =
                alarms.iter().any(|it| it.0 == id && matches!(it.1, Alarm::Refused(_)));
            peer.refused = link.refused.filter(|_| is_refused).map(|it| it.reason);
            peer.refuses = link.refuses.or_else(|| removal.clone());
            peer.receives_snapshot = link.receives_snapshot;
            let has_state = self.peers.has_applied(id, replica.due_applied())
                && !self.stored_alarms().differing.contains_key(&id);
            peer.replication = peer.replication.map(|by_answers| match by_answers {
                _ if peer.refused.is_some() || peer.refuses.is_some() => Replication::Refused,
                _ if peer.receives_snapshot => Replication::Snapshot,
                Replication::Current if !self.peers.is_connected(id) => Replication::Silent,
                Replication::Current if !has_state => Replication::Behind,
                by_answers => by_answers,
            });
        }
        (status, alarms)
    }

    /// Panics if a part has broken one of its invariants. The simulation calls this after every step.
    pub fn assert_invariants(&self, replica: &Replica) {
        self.consistency.assert_invariants();
        self.alarms.assert_invariants(replica);
    }
}
