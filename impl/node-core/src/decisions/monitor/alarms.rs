//! When each [`Alarm`] is raised, and when it clears.
//!
//! Most alarms clear as soon as their cause is gone. Three kinds outlast it:
//!
//! - damage to a file, by [`DAMAGE_ALARM`], because the file is repaired within moments and its disk is not;
//! - a server that went back, by [`WENT_BACK_ALARM`], because nothing shows that the cause is gone;
//! - a diverged state, until a consistency check finds the state equal again.
//!
//! # Invariants
//!
//! - The replica is restricted only while this server has an alarm about its own state.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::{Index, Membership, NodeId};

use super::address_changes::AddressChanges;
use super::consistency_check::Comparison;
use super::links::{Link, Links};
use super::peer_reports::PeerReports;
use crate::decisions::replica::Replica;
use crate::decisions::replica::consensus::Consensus as _;
use crate::decisions::replica::restrictions::Verdict;
use crate::messages::digest::Digest;
use crate::messages::health_report::{HealthReport, REPORT_INTERVAL};
use crate::messages::server_health::ServerHealth;
use crate::types::{Alarm, NodeStatus, Replication, StoredAlarms};

const DAMAGE_ALARM: Duration = Duration::from_mins(10);
const WENT_BACK_ALARM: Duration = Duration::from_hours(7 * 24);

/// The time without a commit after which a leader with waiting entries raises an alarm, unless two request timeouts are longer.
const COMMIT_STALL: Duration = Duration::from_secs(10);

/// For how long entries have waited at one commit index.
#[derive(Debug, Default)]
struct Stall {
    commit_index: Index,
    /// Only time as leader counts, in however many terms.
    waited: Duration,
    /// The time of the latest look, if this server led then and entries waited.
    seen: Option<Duration>,
}

#[derive(Debug, Default)]
pub struct Alarms {
    /// The time from 1970 to the origin of the replica's time, and the replica's time.
    epoch: Duration,
    now: Duration,
    stored: StoredAlarms,
    /// The servers whose state has differed in its order alone. They stay in service, so this is not stored.
    reordered: BTreeMap<NodeId, Index>,
    /// The latest damage to this server's files, and when it was found.
    disk_damage: Option<(Duration, String)>,
    /// Whether a state that differs only raises an alarm.
    tolerates_divergence: bool,
    stall: Stall,
}

impl Alarms {
    pub(super) fn new(epoch: Duration, stored: StoredAlarms) -> Alarms {
        Alarms { epoch, stored, ..Alarms::default() }
    }

    pub fn tolerate_divergence(&mut self, tolerates: bool) {
        self.tolerates_divergence = tolerates;
    }

    pub(super) fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    pub(super) fn stored(&self) -> &StoredAlarms {
        &self.stored
    }

    pub fn note_disk_damage(&mut self, what: String) {
        tracing::error!("{what}. Inspect the disk");
        self.disk_damage = Some((self.now, what));
    }

    pub(super) fn note_went_back(&mut self, server: NodeId) {
        self.stored.went_back.insert(server, (self.epoch + self.now).as_secs());
    }

    pub(super) fn note_copy_of(&mut self, original: NodeId) {
        self.stored.copied_from = Some(original);
    }

    /// Measures for how long this leader has committed nothing. Call it with each health report.
    pub(super) fn follow_commits(&mut self, replica: &Replica) {
        let (node, had_alarm) = (replica.stepper().node(), self.stall_alarm(replica).is_some());
        if self.stall.commit_index != node.commit_index {
            self.stall = Stall { commit_index: node.commit_index, ..Stall::default() };
        }
        let waits = node.is_leader() && node.commit_index < node.log.last_index();
        if let Some(seen) = std::mem::replace(&mut self.stall.seen, waits.then_some(self.now)) {
            // A process that was paused has not waited.
            self.stall.waited += self.now.saturating_sub(seen).min(2 * REPORT_INTERVAL);
        }
        if let (false, Some(alarm)) = (had_alarm, self.stall_alarm(replica)) {
            tracing::warn!("{alarm}");
        }
    }

    fn stall_alarm(&self, replica: &Replica) -> Option<Alarm> {
        let limit = COMMIT_STALL.max(replica.bounds().request_timeout.saturating_mul(2));
        let Stall { commit_index, waited, seen } = self.stall;
        (seen.is_some() && waited >= limit).then_some(Alarm::CommitStalled(commit_index))
    }

    /// Returns the active alarms, except those about the lifecycle and certificates.
    pub(super) fn active(
        &self,
        replica: &Replica,
        status: &NodeStatus,
        peers: &PeerReports,
        addresses: &AddressChanges,
        links: &Links,
    ) -> Vec<(NodeId, Alarm)> {
        let own = replica.id();
        let mut all = Vec::from_iter(self.stored.differing.clone());
        all.extend(self.reordered.iter().map(|(id, index)| (*id, Alarm::OrderDiffers(*index))));
        all.extend(addresses.moved().iter().map(|(id, at)| (*id, Alarm::Moved(at.clone()))));
        let mut raise = |id, alarms: &[Option<Alarm>]| {
            all.extend(alarms.iter().flatten().map(|alarm| (id, alarm.clone())));
        };
        for id in status.peers.keys().copied().chain([own]) {
            let Some(health) = replica.health_of(self.now, id) else { continue };
            let low = health.space.filter(|(space, _)| space.free / 2 <= space.reserve);
            raise(
                id,
                &[
                    low.map(|(space, _)| Alarm::LowSpace(space)),
                    (health.refuses_entries && id != own).then_some(Alarm::Slow),
                    health.log.is_full.then_some(Alarm::LogFull),
                    health.speed.disk.alarm.map(Alarm::SlowDisk),
                    health.speed.machine.alarm.map(Alarm::SlowStateMachine),
                    replica.is_left_behind(id).then_some(Alarm::FallingBehind),
                ],
            );
        }
        let (failure, damage) = replica.snapshot_problems();
        let is_recent = |(time, _): &&(Duration, String)| self.now < *time + DAMAGE_ALARM;
        let damage = damage.filter(|it| is_recent(it) || replica.is_repairing_snapshot());
        raise(
            own,
            &[
                self.stall_alarm(replica),
                failure.cloned().map(Alarm::SnapshotFailed),
                damage.map(|(_, what)| Alarm::SnapshotDamaged(what.clone())),
                self.disk_damage
                    .as_ref()
                    .filter(is_recent)
                    .map(|it| Alarm::DiskDamaged(it.1.clone())),
            ],
        );
        for (&id, peer) in &status.peers {
            let link = links.peers.get(&id).cloned().unwrap_or_default();
            let works = peers.is_connected(id) && peer.replication != Some(Replication::Silent);
            let unreached = link.address.clone().filter(|_| link.fails && link.refuses.is_none());
            let went_back = self.went_back(id).then_some(Alarm::WentBack);
            raise(id, &[went_back, refusal(link, works), unreached.map(Alarm::NotReached)]);
        }
        all
    }

    pub(super) fn went_back(&self, server: NodeId) -> bool {
        let since = |time: &u64| (self.epoch + self.now).saturating_sub(Duration::from_secs(*time));
        self.stored.went_back.get(&server).is_some_and(|time| since(time) < WENT_BACK_ALARM)
    }

    /// Raises and clears the alarms about states.
    pub(super) fn follow_consistency_check(
        &mut self,
        (own, report): (NodeId, &HealthReport),
        members: &Membership,
        peers: &PeerReports,
        comparison: &Comparison,
    ) {
        let Comparison { index, ref digests, agreed } = *comparison;
        let agrees = |id: &NodeId| agreed.is_some() && digests.get(id) == agreed.as_ref();
        if members.voters.iter().chain([&own]).all(agrees) {
            self.stored.copied_from = None;
        }
        let has_witness = digests.keys().filter(|id| agrees(id)).count() > 1;
        self.stored.differing.retain(|id, alarm| {
            // A diverged state stays wrong when its server is removed, or becomes a majority by itself.
            let is_own_verdict = *id == own && matches!(alarm, Alarm::Differs(_));
            if agrees(id) {
                is_own_verdict && !has_witness
            } else {
                is_own_verdict || digests.contains_key(id)
            }
        });
        for server in comparison.differing() {
            let alarm = self.stored.differing.entry(server).or_insert_with(|| {
                tracing::error!(
                    %server, %index,
                    "a member's state differs from other members' states; the alarm names the remedy"
                );
                Alarm::Disputed(index)
            });
            if agreed.is_some() {
                *alarm = Alarm::Differs(index);
            }
        }
        if !comparison.is_complete() {
            return;
        }
        let order = |id| Some(if id == own { report } else { peers.report(id)? }.order);
        let reordered = comparison.reordered(order, members);
        self.reordered
            .retain(|id, _| reordered.contains(id) || digests.get(id) == Some(&Digest::Missing));
        for server in reordered {
            if self.reordered.insert(server, index).is_none() {
                tracing::warn!(
                    %server, %index,
                    "a list in a member's state is ordered differently than on other members; look \
                     for a `Vec` that is filled from a hash map, and sort it"
                );
            }
        }
    }

    /// Returns what the alarm about this server's state means for its replica.
    pub(super) fn verdict(&self, own: NodeId) -> Verdict {
        match self.stored.differing.get(&own).filter(|_| !self.tolerates_divergence) {
            None => Verdict::Agrees,
            Some(Alarm::Differs(_)) => Verdict::Differs,
            Some(_) => Verdict::Disputed,
        }
    }

    pub(super) fn assert_invariants(&self, replica: &Replica) {
        assert!(replica.may_share_state() || self.stored.differing.contains_key(&replica.id()));
    }
}

/// Returns the alarm about a rejected handshake. A server with a member's id and other data is not that member if the
/// member `works` meanwhile, or has another address.
fn refusal(link: Link, works: bool) -> Option<Alarm> {
    let refused = link.refused?;
    let has_its_address = [link.address, link.announced].contains(&Some(refused.address));
    Some(if !refused.has_known_disk && (works || !has_its_address) {
        Alarm::Stranger { origin: refused.origin, reason: refused.reason }
    } else {
        Alarm::Refused(refused.origin)
    })
}

/// Logs the alarms about this server's speed when they begin.
pub(super) fn log_slowness(former: &ServerHealth, health: &ServerHealth) {
    if let (None, Some(time)) = (former.speed.disk.alarm, health.speed.disk.alarm) {
        tracing::warn!("{}", Alarm::SlowDisk(time));
    }
    if let (None, Some(time)) = (former.speed.machine.alarm, health.speed.machine.alarm) {
        tracing::warn!("{}", Alarm::SlowStateMachine(time));
    }
}
