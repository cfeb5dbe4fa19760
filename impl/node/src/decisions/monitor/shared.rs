//! What a server knows of the others from their connections and their [health reports](crate::messages::health_report). The
//! listener, the event loop and the handles share it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use raft_core::{Bytes, Entry, Index, LogPosition, Membership, NodeId};
use tokio::sync::oneshot;

use super::consistency_check::Comparison;
use super::stored_alarms::StoredAlarms;
use crate::messages::digest::{ComparisonId, Digest};
use crate::messages::health_report::HealthReport;
use crate::messages::release::{Announcement, Announcements};
use crate::messages::server_health::ServerHealth;
use crate::threads::lock::Locked as _;
use crate::types::{Address, Alarm, Headroom, Order, SnapshotName, Space};

/// The time for which a health report is valid.
const FRESH: Duration = Duration::from_secs(3);

/// The time for which an alarm outlasts the damage. A file is repaired within moments, and its disk is not.
pub(crate) const DAMAGE_ALARM: Duration = Duration::from_mins(10);

/// The time that a server has to learn of a comparison and to reach its index.
pub(crate) const DIGEST_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedMonitor(Arc<Mutex<Monitor>>);

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub(crate) struct Monitor {
    /// This server's next health report.
    pub(crate) own: HealthReport,
    /// Whether it should be sent before its time.
    pub(crate) is_urgent: bool,
    /// The servers whose greetings were accepted. The greetings limit their number.
    peers: BTreeMap<NodeId, PeerReports>,
    /// What this server has announced, if it belongs to a service, and what the others have.
    pub(crate) program: Option<Announcement>,
    pub(crate) announcements: Announcements,
    pub(crate) all_upgraded: bool,
    /// The subscribers that wait for the entries after an index.
    pub(crate) log_readers: Vec<(Index, oneshot::Sender<Vec<Entry>>)>,
    /// Whether a state that differs only raises an alarm.
    pub(crate) tolerates_divergence: bool,
    /// Whether a handle has asked for a comparison that has not begun.
    pub(crate) wants_comparison: bool,
    /// Whether this server begins comparisons by itself while it leads.
    pub(crate) compares_regularly: bool,
    pub(crate) comparison: Option<Comparison>,
    pub(crate) stored_alarms: StoredAlarms,
    /// The servers whose state has differed in its order alone. They stay in service, so this is not stored.
    pub(crate) reordered: BTreeMap<NodeId, Alarm>,
    /// The backups in the greetings of members that were refused.
    pub(crate) refused_backups: BTreeMap<NodeId, SnapshotName>,
    /// Addresses of other servers that an operator has named.
    pub(crate) suggested: BTreeMap<NodeId, String>,
    /// The members that are elsewhere than the log says.
    pub(crate) moved: BTreeMap<NodeId, Address>,
    /// This server, if another one has told it that it was removed.
    pub(crate) removed: Option<NodeId>,
    /// The last entry of this server's log.
    pub(crate) last_entry: LogPosition,
    /// The alarms of the latest status.
    pub(crate) alarms: Vec<(NodeId, Alarm)>,
    /// The health of other servers that the replica has not been given yet.
    pub(crate) peer_health: BTreeMap<NodeId, ServerHealth>,
    /// The same for the space on the disk, with an index that was applied before it was measured.
    pub(crate) measured: Option<(Space, Index)>,
    pub(crate) needed_space: u64,
    pub(crate) adjustment: Option<Adjustment>,
    /// The space of each member that has reported it lately.
    pub(crate) spaces: BTreeMap<NodeId, Space>,
    /// The latest damage to this server's files, and when it was found.
    disk_damage: Option<(Instant, String)>,
    pub(crate) leads: bool,
    /// The space at the leader and at a majority that is not claimed yet.
    pub(crate) headroom: Option<Headroom>,
    pub(crate) has_caught_up: bool,
    pub(crate) awaits_space: bool,
    /// Whether a handle has asked for a sync of the state machine.
    pub(crate) wants_sync: bool,
}

/// A program's correction of the measured space.
#[derive(Clone)]
pub(crate) struct Adjustment(pub(crate) Arc<dyn Fn(Space) -> Space + Send + Sync>);

impl fmt::Debug for Adjustment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Adjustment")
    }
}

#[derive(Debug, Default)]
struct PeerReports {
    connections: usize,
    wants_reports: bool,
    /// Whether it has announced its program on the present connection.
    has_announced: bool,
    latest: Option<HealthReport>,
    /// When that health report arrived, if it did on the present connection.
    arrived: Option<Instant>,
}

/// A connection for messages from another server. It counts as open until this is dropped.
pub(crate) struct Connected(SharedMonitor, NodeId);

impl SharedMonitor {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Monitor> {
        self.0.locked()
    }

    pub(crate) fn connected(&self, from: NodeId) -> Connected {
        let mut monitor = self.lock();
        let heard = monitor.peers.entry(from).or_default();
        heard.connections += 1;
        // It may have been started again, also with another release.
        (heard.wants_reports, heard.has_announced, heard.arrived) = (false, false, None);
        Connected(self.clone(), from)
    }
}

impl Connected {
    pub(crate) fn asks_for_reports(&self) {
        let mut monitor = self.0.lock();
        monitor.peers.entry(self.1).or_default().wants_reports = true;
        monitor.is_urgent = true;
    }

    pub(crate) fn receive_report(&self, report: HealthReport) {
        let Monitor { peers, stored_alarms, peer_health, announcements, is_urgent, .. } =
            &mut *self.0.lock();
        peer_health.extend(report.health.map(|health| (self.1, health)));
        let heard = peers.entry(self.1).or_default();
        if let Some(release) = &report.release
            && (!std::mem::replace(&mut heard.has_announced, true) || report.schema.is_some())
        {
            let schema = report.schema.clone().unwrap_or_else(Bytes::empty);
            *is_urgent = true;
            announcements.insert(self.1, Announcement::new(release.commands, schema));
        }
        // What a server has applied is committed and on its disk, so it stays in its log.
        let had_more = |former: &HealthReport| {
            former.start != report.start && former.applied > report.started_with
        };
        if heard.latest.as_ref().is_some_and(had_more) {
            stored_alarms.note_went_back(self.1);
            tracing::error!(
                server = %self.1,
                "a member restarted with an older copy of its data; find out what reverted its \
                 disk, and replace the server"
            );
        }
        (heard.latest, heard.arrived) = (Some(report), Some(Instant::now()));
    }
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.lock().peers.entry(self.1).or_default().connections -= 1;
    }
}

impl Monitor {
    fn connected(&self, server: NodeId) -> Option<&PeerReports> {
        self.peers.get(&server).filter(|heard| heard.connections > 0)
    }

    pub(crate) fn is_connected(&self, server: NodeId) -> bool {
        self.connected(server).is_some()
    }

    /// Returns whether a server is connected and reporting, and is not known to be at another address than its usual one.
    pub(crate) fn is_in_contact(&self, server: NodeId) -> bool {
        self.is_connected(server)
            && (!self.wants_reports(server) || self.report(server).is_some())
            && !self.own.reached.contains_key(&server)
    }

    pub(crate) fn wants_reports(&self, server: NodeId) -> bool {
        self.connected(server).is_some_and(|heard| heard.wants_reports)
    }

    /// Returns the latest health report of a server, if it is fresh.
    pub(crate) fn report(&self, server: NodeId) -> Option<&HealthReport> {
        let heard = self.connected(server)?;
        heard.latest.as_ref().filter(|_| heard.arrived.is_some_and(|time| time.elapsed() < FRESH))
    }

    /// Returns whether a server has said that it runs a release without forwarded calls.
    pub(crate) fn refuses_calls(&self, server: NodeId) -> bool {
        self.report(server).is_some_and(|report| !report.takes_calls)
    }

    /// Returns whether a forwarded call may be sent to a server. One that joins has not heard from any.
    pub(crate) fn may_take_calls(&self, server: NodeId) -> bool {
        !self.is_connected(server) || self.wants_reports(server) && !self.refuses_calls(server)
    }

    /// Returns whether a server has applied the log up to `due`. A release without health reports is believed to have.
    pub(crate) fn has_applied(&self, server: NodeId, due: Index) -> bool {
        !self.wants_reports(server)
            || self.report(server).is_some_and(|report| report.applied >= due && !report.restores)
    }

    pub(crate) fn note_disk_damage(&mut self, what: String) {
        tracing::error!("{what}. Inspect the disk");
        self.disk_damage = Some((Instant::now(), what));
    }

    pub(crate) fn disk_damage(&self) -> Option<String> {
        self.disk_damage
            .clone()
            .filter(|(time, _)| time.elapsed() < DAMAGE_ALARM)
            .map(|(_, what)| what)
    }

    /// Notes that this server has installed another's snapshot. A comparison from before says nothing about that state.
    pub(crate) fn note_copy_of(&mut self, sender: NodeId) {
        self.stored_alarms.copied_from =
            self.report(sender).and_then(|it| it.copied_from).or(Some(sender));
        if let Some((_, digest @ Digest::Known { .. })) = &mut self.own.digest {
            *digest = Digest::Missing;
        }
    }

    /// Returns whether a majority exists only because some of its servers have copied one server's state, while an
    /// independent server contradicts it. A copy is no evidence that its original is right.
    fn rests_on_copies(&self, own: NodeId, members: &Membership, comparison: &Comparison) -> bool {
        let copied_from = |id| {
            if id == own { self.stored_alarms.copied_from } else { self.report(id)?.copied_from }
        };
        let origin = |id| copied_from(id).unwrap_or(id);
        let agrees = |id: &NodeId| comparison.digests.get(id) == comparison.agreed.as_ref();
        let contradicts = |id: &&NodeId| match self.stored_alarms.differing.get(id) {
            Some(alarm) => !agrees(id) && matches!(alarm, Alarm::Disputed(_)),
            // Without regular comparisons, a snapshot may have been copied months ago.
            None => {
                !agrees(id)
                    && self.compares_regularly
                    && matches!(comparison.digests[id], Digest::Known { .. })
            }
        };
        let agreeing = || members.voters.iter().copied().filter(agrees);
        let is_first_of_its_origin =
            |id| agreeing().find(|it| origin(*it) == origin(id)).is_none_or(|it| it == id);
        comparison.digests.keys().filter(contradicts).any(|other| {
            !members.has_majority(|id| {
                agrees(&id) && (is_first_of_its_origin(id) || origin(id) == origin(*other))
            })
        })
    }

    /// Returns whether this server works on its digest for a comparison.
    pub(crate) fn awaits(&self, round: ComparisonId) -> bool {
        self.own.digest == Some((round, Digest::Pending))
    }

    /// Notes this server's digest, unless another comparison has begun.
    pub(crate) fn digested(&mut self, round: ComparisonId, digest: Digest, order: Option<Order>) {
        if self.awaits(round) {
            self.own.order = order.unwrap_or(self.own.order);
            (self.own.digest, self.is_urgent) = (Some((round, digest)), true);
        }
    }

    /// Compares the digests that are known by now, for a comparison of this `age`.
    pub(crate) fn compare(&mut self, own: NodeId, members: &Membership, age: Duration) {
        let Some((round, own_digest)) = self.own.digest else { return };
        let comparable = |id| self.report(id).filter(|report| report.level() == self.own.level());
        let digest = |id| match comparable(id) {
            _ if id == own => own_digest,
            Some(report @ &HealthReport { digest: Some((of, digest)), .. }) if of == round => {
                match digest {
                    Digest::Known { .. } if !report.digests_like(&self.own) => Digest::Missing,
                    _ => digest,
                }
            }
            Some(_) if age < DIGEST_TIMEOUT => Digest::Pending,
            _ => Digest::Missing,
        };
        let digests = members.members().into_iter().map(|id| (id, digest(id))).collect();
        let mut comparison = Comparison::new(round.index, digests, members);
        if self.rests_on_copies(own, members, &comparison) {
            comparison.agreed = None;
        }
        if members.voters.iter().chain([&own]).all(|id| {
            comparison.agreed.is_some() && comparison.digests.get(id) == comparison.agreed.as_ref()
        }) {
            self.stored_alarms.copied_from = None;
        }
        let agreeing = comparison.digests.values().filter(|it| Some(**it) == comparison.agreed);
        let has_witness = agreeing.count() > 1;
        self.stored_alarms.differing.retain(|id, alarm| {
            // A diverged state stays wrong when its server is removed, or becomes a majority by itself.
            let is_own_verdict = *id == own && matches!(alarm, Alarm::Differs(_));
            match comparison.digests.get(id) {
                Some(digest) => {
                    Some(*digest) != comparison.agreed || is_own_verdict && !has_witness
                }
                None => is_own_verdict,
            }
        });
        for server in comparison.differing() {
            if !self.stored_alarms.differing.contains_key(&server) {
                tracing::error!(
                    %server, index = %round.index,
                    "a member's state differs from other members' states; the alarm names the \
                     remedy"
                );
            }
            let alarm =
                self.stored_alarms.differing.entry(server).or_insert(Alarm::Disputed(round.index));
            if comparison.agreed.is_some() {
                *alarm = Alarm::Differs(round.index);
            }
        }
        if comparison.is_complete() {
            self.compare_orders(own, members, &comparison);
        }
        self.comparison = Some(comparison);
    }

    fn compare_orders(&mut self, own: NodeId, members: &Membership, comparison: &Comparison) {
        let order = |id| Some(if id == own { &self.own } else { self.report(id)? }.order);
        let (reordered, index) = (comparison.reordered(order, members), comparison.index);
        self.reordered.retain(|id, _| {
            reordered.contains(id) || comparison.digests.get(id) == Some(&Digest::Missing)
        });
        for server in reordered {
            if self.reordered.insert(server, Alarm::OrderDiffers(index)).is_none() {
                tracing::warn!(
                    %server, %index,
                    "a list in a member's state is ordered differently than on other members; \
                     look for a `Vec` that is filled from a hash map, and sort it"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: NodeId = NodeId(2);

    fn report(start: u64, started_with: u64, applied: u64) -> HealthReport {
        HealthReport {
            start,
            started_with: Index(started_with),
            applied: Index(applied),
            ..HealthReport::default()
        }
    }

    #[test]
    fn a_server_that_comes_back_with_an_earlier_release_gets_no_reports() {
        let monitor = SharedMonitor::default();
        let former = monitor.connected(TWO);
        former.asks_for_reports();
        assert!(monitor.lock().wants_reports(TWO));
        let _present = monitor.connected(TWO);
        assert!(!monitor.lock().wants_reports(TWO));
    }

    #[test]
    fn a_server_whose_reports_end_before_the_word_on_calls_is_sent_none() {
        let monitor = SharedMonitor::default();
        let two = monitor.connected(TWO);
        assert!(!monitor.lock().may_take_calls(TWO), "it may know no reports");
        two.asks_for_reports();
        let mut frame = Vec::new();
        HealthReport { takes_calls: true, ..report(1, 0, 0) }.encode(&mut frame);
        // All later fields are zero.
        let word = frame.iter().rposition(|byte| *byte == 1).unwrap();
        for (end, takes_calls) in [(word, false), (word + 1, true)] {
            two.receive_report(
                HealthReport::decode(&frame[crate::messages::wire::HEADER..end]).unwrap(),
            );
            assert_eq!(monitor.lock().may_take_calls(TWO), takes_calls);
        }
    }

    const ROUND: ComparisonId = ComparisonId { index: Index(9), id: 1 };

    fn with_digest(checksum: u32, order: Order) -> HealthReport {
        let digest = Some((ROUND, Digest::Known { length: 1, checksum }));
        HealthReport { digest, order, ..HealthReport::default() }
    }

    fn body(report: &HealthReport) -> Vec<u8> {
        let mut frame = Vec::new();
        report.encode(&mut frame);
        frame.split_off(crate::messages::wire::HEADER)
    }

    /// Returns the servers that differ and those that are reordered, as the first one sees them.
    fn accused(states: [(u32, Order); 3]) -> [Vec<u64>; 2] {
        let [own, others @ ..] = states.map(|(checksum, order)| with_digest(checksum, order));
        let shared = SharedMonitor::default();
        let connections = [2, 3].map(|id| shared.connected(NodeId(id)));
        for (connection, report) in connections.iter().zip(others) {
            connection.receive_report(HealthReport::decode(&body(&report)).unwrap());
        }
        let mut monitor = shared.lock();
        monitor.own = own;
        let members = Membership::of_voters((1..=3).map(NodeId).collect());
        monitor.compare(NodeId(1), &members, Duration::ZERO);
        [&monitor.stored_alarms.differing, &monitor.reordered]
            .map(|alarms| alarms.keys().map(|id| id.0).collect())
    }

    /// Returns the alarms of server 1 after comparisons. Each has the checksums of servers 1 to 3, with 0 for one that is down.
    fn alarms_after(rounds: &[[u32; 3]], two_copied_from: Option<u64>) -> Vec<(u64, Alarm)> {
        let shared = SharedMonitor::default();
        for checksums in rounds {
            let connect = |(id, checksum): (u64, &u32)| {
                let (connection, copied_from) =
                    (shared.connected(NodeId(id)), two_copied_from.filter(|_| id == 2).map(NodeId));
                let report =
                    HealthReport { copied_from, ..with_digest(*checksum, Order::InDigest) };
                connection.receive_report(HealthReport::decode(&body(&report)).unwrap());
                connection
            };
            let _connections: Vec<_> =
                (1..).zip(checksums).skip(1).filter(|it| *it.1 > 0).map(connect).collect();
            let mut monitor = shared.lock();
            (monitor.own, monitor.compares_regularly) =
                (with_digest(checksums[0], Order::InDigest), true);
            monitor.compare(
                NodeId(1),
                &Membership::of_voters((1..=3).map(NodeId).collect()),
                Duration::ZERO,
            );
        }
        shared
            .lock()
            .stored_alarms
            .differing
            .iter()
            .map(|(id, alarm)| (id.0, alarm.clone()))
            .collect()
    }

    #[test]
    fn a_server_and_its_copy_do_not_outvote_an_independent_one() {
        assert_eq!(alarms_after(&[[7, 7, 8]], None), [(3, Alarm::Differs(ROUND.index))]);
        assert_eq!(
            alarms_after(&[[7, 7, 8]], Some(1)),
            [1, 2, 3].map(|id| (id, Alarm::Disputed(ROUND.index)))
        );
    }

    #[test]
    fn a_copy_does_not_erase_a_dispute_while_the_other_side_is_down() {
        let disputed = [1, 3].map(|id| (id, Alarm::Disputed(ROUND.index)));
        assert_eq!(alarms_after(&[[7, 0, 8], [7, 7, 0]], Some(1)), disputed);
        assert_eq!(alarms_after(&[[7, 0, 8], [7, 7, 7]], Some(1)), []);
    }

    #[test]
    fn a_server_that_is_alone_or_removed_keeps_its_verdict_but_not_a_dispute() {
        let keeps = |alarm: Alarm, voter| {
            let mut monitor =
                Monitor { own: with_digest(7, Order::InDigest), ..Monitor::default() };
            monitor.stored_alarms.differing.insert(TWO, alarm);
            monitor.compare(TWO, &Membership::of_voters([voter].into()), Duration::ZERO);
            monitor.stored_alarms.differing.contains_key(&TWO)
        };
        for voter in [TWO, NodeId(3)] {
            assert!(
                keeps(Alarm::Differs(Index(1)), voter) && !keeps(Alarm::Disputed(Index(1)), voter)
            );
        }
    }

    #[test]
    fn an_earlier_release_sees_only_a_digest_that_it_can_compare() {
        for (order, is_seen) in [(Order::InDigest, true), (Order::Unknown, false)] {
            let seen: HealthReport =
                postcard::from_bytes(&body(&with_digest(1, order))[1..]).unwrap();
            assert_eq!(seen.digest != Some((ROUND, Digest::Missing)), is_seen);
        }
    }

    #[test]
    fn a_digest_is_compared_only_with_those_of_its_kind() {
        let (old, new) = (Order::InDigest, Order::Unknown);
        assert_eq!(accused([(1, new), (2, old), (2, old)]), [[0; 0]; 2]);
        assert_eq!(accused([(1, new), (1, new), (2, old)]), [[0; 0]; 2]);
        assert_eq!(accused([(1, new), (2, new), (2, new)]), [vec![1], vec![]]);
    }

    #[test]
    fn an_order_is_compared_only_between_equal_values_with_the_same_lists() {
        let state = |checksum, basis, hash| (checksum, Order::Known { basis, hash });
        let usual = state(1, 1, 1);
        assert_eq!(accused([usual, usual, state(1, 1, 2)]), [vec![], vec![3]]);
        assert_eq!(accused([usual, state(1, 1, 2), state(1, 2, 3)]), [vec![], vec![1, 2]]);
        assert_eq!(accused([usual, usual, state(2, 1, 2)]), [vec![3], vec![]]);
    }

    #[test]
    fn a_state_may_go_back_at_a_start_and_a_log_may_not() {
        let monitor = SharedMonitor::default();
        for told in [report(1, 0, 40), report(1, 0, 50), report(2, 50, 10)] {
            monitor.connected(TWO).receive_report(told);
        }
        assert!(!monitor.lock().stored_alarms.went_back(TWO));
        monitor.connected(TWO).receive_report(report(3, 9, 60));
        assert!(monitor.lock().stored_alarms.went_back(TWO));
    }

    #[test]
    fn a_server_has_applied_what_it_says_unless_it_restores() {
        let monitor = SharedMonitor::default();
        let two = monitor.connected(TWO);
        two.asks_for_reports();
        let has = |index| monitor.lock().has_applied(TWO, Index(index));
        assert!(!has(1));
        two.receive_report(report(1, 0, 50));
        assert!(has(50) && !has(51));
        two.receive_report(HealthReport { restores: true, ..report(1, 0, 50) });
        assert!(!has(50));
    }
}
