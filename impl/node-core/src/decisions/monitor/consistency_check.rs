//! The consistency check, which compares the servers' states.
//!
//! Equal states are written as equal bytes. So the leader names an index, and each server computes a digest of the
//! snapshot that it would take at that index. A state may leave the [`Order`] of its lists out of the digest. That is
//! compared apart, and a difference takes no server out of service.
//!
//! # Invariants
//!
//! - There is a consistency check only while this server has a part in one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{Index, Membership, NodeId};

use super::peer_reports::PeerReports;
use crate::decisions::replica::Replica;
use crate::decisions::replica::scrub::pause_after;
use crate::messages::digest::{ComparisonId, Digest};
use crate::messages::health_report::HealthReport;
use crate::types::{Alarm, Order, StoredAlarms};

/// The time that a server has to learn of a consistency check and to reach its index.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which a regular consistency check waits for the end of snapshots, which read the whole state too.
const SNAPSHOT_WAIT: Duration = Duration::from_mins(1);

/// The pause between two consistency checks while a server waits for one, as a multiple of the time that one takes, and its
/// least length.
const AWAITED_FACTOR: u32 = 20;
const AWAITED_PAUSE: Duration = Duration::from_secs(1);

/// The digests of all members at one index.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Comparison {
    /// The index.
    pub index: Index,
    /// The digest of each member.
    pub digests: BTreeMap<NodeId, Digest>,
    /// The digest that a majority of the voters has.
    pub agreed: Option<Digest>,
}

impl Comparison {
    fn new(index: Index, digests: BTreeMap<NodeId, Digest>, members: &Membership) -> Comparison {
        let mut known = digests.values().filter(|digest| matches!(digest, Digest::Known { .. }));
        let agreed = known
            .find(|digest| members.has_majority(|id| digests.get(&id) == Some(digest)))
            .copied();
        Comparison { index, digests, agreed }
    }

    /// Returns whether no server is working on its digest any more.
    pub fn is_complete(&self) -> bool {
        self.digests.values().all(|digest| *digest != Digest::Pending)
    }

    /// Returns whether a server has the state of the majority. Until the end, a leader with another one may still answer.
    pub(super) fn confirms(&self, server: NodeId) -> bool {
        self.is_complete() && self.agreed.is_some_and(|it| self.digests.get(&server) == Some(&it))
    }

    /// Returns the servers whose state is not that of the majority. Without a majority, nobody can tell who is
    /// right: then these are all servers whose state differs from another one.
    pub fn differing(&self) -> BTreeSet<NodeId> {
        let known =
            || self.digests.iter().filter(|(_, digest)| matches!(digest, Digest::Known { .. }));
        let differs = |digest: &Digest| match self.agreed {
            Some(agreed) => *digest != agreed,
            None => self.is_complete() && known().any(|(_, other)| other != digest),
        };
        known().filter(|(_, digest)| differs(digest)).map(|(id, _)| *id).collect()
    }

    /// Returns the servers whose state differs from another one in its order alone, unless a majority has that order.
    pub(super) fn reordered(
        &self,
        order: impl Fn(NodeId) -> Option<Order>,
        members: &Membership,
    ) -> BTreeSet<NodeId> {
        let digest = |id| self.digests.get(&id).filter(|it| matches!(it, Digest::Known { .. }));
        let state = |id| digest(id).zip(order(id));
        let servers = || self.digests.keys().copied();
        let is_reordered = |own: (&Digest, Order)| {
            servers().filter_map(state).any(|other| other.0 == own.0 && other.1.contradicts(own.1))
                && !members.has_majority(|id| state(id) == Some(own))
        };
        servers().filter(|id| state(*id).is_some_and(is_reordered)).collect()
    }
}

/// This server's part in the consistency checks.
#[derive(Debug, Default)]
pub struct ConsistencyCheck {
    /// Whether a consistency check was asked for and has not begun.
    is_wanted: bool,
    /// Whether this server begins consistency checks by itself while it leads, and when the next one is due.
    repeats: bool,
    next_round: Duration,
    /// The number of servers that wait for a consistency check that this leader knows of, and when they get another.
    awaiting: usize,
    next_awaited_round: Duration,
    /// The latest consistency check, the time at which it began here, and this server's result.
    round: Option<(ComparisonId, Digest)>,
    began: Duration,
    order: Order,
    comparison: Option<Comparison>,
}

impl ConsistencyCheck {
    pub fn request(&mut self) {
        self.is_wanted = true;
    }

    pub(super) fn repeat(&mut self) {
        self.repeats = true;
    }

    /// Takes the number of servers that answer nothing until a consistency check. Each gets its first one at once.
    pub(super) fn note_awaiting(&mut self, now: Duration, replica: &Replica, servers: usize) {
        let servers = if replica.leads() { servers } else { 0 };
        let is_new = servers > std::mem::replace(&mut self.awaiting, servers);
        let is_over = self.comparison.as_ref().is_none_or(Comparison::is_complete);
        self.is_wanted |= is_new || servers > 0 && is_over && now >= self.next_awaited_round;
    }

    /// Returns the latest consistency check, unless another one is about to begin.
    pub fn latest(&self) -> Option<&Comparison> {
        self.comparison.as_ref().filter(|_| !self.is_wanted)
    }

    pub(super) fn own(&self) -> (Option<(ComparisonId, Digest)>, Order) {
        (self.round, self.order)
    }

    fn is_pending(&self) -> bool {
        matches!(self.round, Some((_, Digest::Pending)))
    }

    pub(super) fn is_overdue(&self, now: Duration) -> bool {
        self.is_pending() && now >= self.began + DIGEST_TIMEOUT
    }

    /// Returns whether this server works on its digest for a consistency check.
    pub fn awaits(&self, round: ComparisonId) -> bool {
        self.round == Some((round, Digest::Pending))
    }

    /// Notes this server's digest. Returns whether it was awaited.
    pub(super) fn note_digest(
        &mut self,
        round: ComparisonId,
        digest: Digest,
        order: Option<Order>,
    ) -> bool {
        let is_awaited = self.awaits(round);
        if is_awaited {
            (self.round, self.order) = (Some((round, digest)), order.unwrap_or(self.order));
        }
        is_awaited
    }

    /// Forgets a digest from before a snapshot was installed. It says nothing about the new state.
    pub(super) fn forget_digest(&mut self) {
        if let Some((_, digest @ Digest::Known { .. })) = &mut self.round {
            *digest = Digest::Missing;
        }
    }

    /// Ends the work on this server's digest, because the server stops.
    pub fn cancel(&mut self) {
        self.round = None;
    }

    /// Returns the consistency check that begins now, if one does. `start` is the random number of this process.
    pub(super) fn advance(
        &mut self,
        now: Duration,
        replica: &Replica,
        peers: &PeerReports,
        start: u64,
    ) -> Option<ComparisonId> {
        self.plan_regular_round(now, replica);
        let node = replica.stepper().node();
        let round = if replica.leads() {
            let begins = !self.is_pending() && std::mem::take(&mut self.is_wanted);
            let id = self.round.map_or(0, |(latest, _)| latest.id).wrapping_add(start | 1);
            begins.then(|| ComparisonId { index: node.log.last_index(), id })?
        } else {
            if std::mem::take(&mut self.is_wanted) {
                // An earlier result must not pass for the one that was asked for.
                (self.round, self.comparison) = (None, None);
            }
            let (round, _) = peers.report(node.known_leader()?)?.digest?;
            self.round.is_none_or(|(own, _)| own != round).then_some(round)?
        };
        (self.round, self.began) = (Some((round, Digest::Pending)), now);
        self.next_awaited_round = now + AWAITED_PAUSE;
        Some(round)
    }

    /// Asks for a consistency check if a regular one is due. The longer the state takes to read, the rarer they are.
    fn plan_regular_round(&mut self, now: Duration, replica: &Replica) {
        let node = replica.stepper().node();
        let takes_snapshot = |id| replica.health_of(now, id).is_some_and(|it| it.takes_snapshot);
        let is_due = || {
            now >= self.next_round + SNAPSHOT_WAIT
                || now >= self.next_round && !node.peers().chain([node.id()]).any(takes_snapshot)
        };
        if self.is_pending() {
            let reading = now.saturating_sub(self.began);
            self.next_round = now + pause_after(reading);
            self.next_awaited_round = now + AWAITED_PAUSE.max(reading * AWAITED_FACTOR);
        } else if !replica.leads() || is_due() {
            self.is_wanted |= replica.leads() && self.repeats;
            self.next_round = self.next_round.max(now + pause_after(Duration::ZERO));
        }
    }

    /// Compares the digests that are known by now. `report` is this server's.
    pub(super) fn compare(
        &mut self,
        now: Duration,
        (own, report): (NodeId, &HealthReport),
        members: &Membership,
        peers: &PeerReports,
        stored: &StoredAlarms,
    ) -> Option<&Comparison> {
        let (round, own_digest) = report.digest?;
        let digest = |id| match peers.report(id).filter(|it| it.level() == report.level()) {
            _ if id == own => own_digest,
            Some(other @ &HealthReport { digest: Some((of, digest)), .. }) if of == round => {
                match digest {
                    Digest::Known { .. } if !other.digests_like(report) => Digest::Missing,
                    _ => digest,
                }
            }
            Some(_) if now < self.began + DIGEST_TIMEOUT => Digest::Pending,
            _ => Digest::Missing,
        };
        let digests = members.members().into_iter().map(|id| (id, digest(id))).collect();
        let mut comparison = Comparison::new(round.index, digests, members);
        let copied_from =
            |id| if id == own { stored.copied_from } else { peers.report(id)?.copied_from };
        if self.rests_on_copies(&comparison, members, stored, |id| copied_from(id).unwrap_or(id)) {
            comparison.agreed = None;
        }
        Some(self.comparison.insert(comparison))
    }

    /// Returns whether a majority exists only because some of its servers have copied one server's state, while an
    /// independent server contradicts it. A copy is no evidence that its `origin` is right.
    fn rests_on_copies(
        &self,
        comparison: &Comparison,
        members: &Membership,
        stored: &StoredAlarms,
        origin: impl Fn(NodeId) -> NodeId,
    ) -> bool {
        let agrees = |id: &NodeId| comparison.digests.get(id) == comparison.agreed.as_ref();
        let contradicts = |id: &&NodeId| match stored.differing.get(id) {
            _ if agrees(id) => false,
            Some(alarm) => matches!(alarm, Alarm::Disputed(_)),
            // Without regular consistency checks, a snapshot may have been copied months ago.
            None => self.repeats && matches!(comparison.digests[id], Digest::Known { .. }),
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

    pub(super) fn assert_invariants(&self) {
        assert!(self.comparison.is_none() || self.round.is_some());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_says_who_differs_and_without_one_all_who_disagree_do() {
        let differing = |digests: [Digest; 3]| -> Vec<u64> {
            let members = Membership::of_voters((1..=3).map(NodeId).collect());
            let comparison =
                Comparison::new(Index(9), (1..).map(NodeId).zip(digests).collect(), &members);
            comparison.differing().into_iter().map(|id| id.0).collect()
        };
        let [a, b] = [1, 2].map(|checksum| Digest::Known { length: 1, checksum });
        assert_eq!(differing([b, a, a]), [1]);
        assert_eq!(differing([a, b, Digest::Missing]), [1, 2]);
        assert!(differing([a, b, Digest::Pending]).is_empty(), "the third one will decide");
        assert!(differing([a, Digest::Missing, Digest::Missing]).is_empty());
    }
}
