//! What a server knows of the others from their connections and their [bulletins](crate::bulletin). The listener,
//! the event loop and the handles share it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raft_core::{Index, Membership, NodeId};

use crate::address_book::Address;
use crate::bulletin::Bulletin;
use crate::comparison::{Comparison, Digest, Round};
use crate::condition::Condition;
use crate::finding::Finding;
use crate::kept_findings::KeptFindings;
use crate::snapshot_store::SnapshotName;
use crate::space::{Headroom, Space};

/// The time for which a bulletin says how a server is.
const FRESH: Duration = Duration::from_secs(3);

/// The time that a server has to learn of a comparison and to reach its index.
pub(crate) const REACH: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedMonitor(Arc<Mutex<Monitor>>);

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub(crate) struct Monitor {
    /// This server's next bulletin.
    pub(crate) own: Bulletin,
    /// Whether it should be sent before its time.
    pub(crate) is_urgent: bool,
    /// The servers whose greetings were accepted. The greetings limit their number.
    peers: BTreeMap<NodeId, Heard>,
    /// Whether a handle has asked for a comparison that has not begun.
    pub(crate) wants_comparison: bool,
    pub(crate) comparison: Option<Comparison>,
    pub(crate) kept: KeptFindings,
    /// The backups in the greetings of members that were refused.
    pub(crate) refused_backups: BTreeMap<NodeId, SnapshotName>,
    /// Addresses of other servers that an operator has named.
    pub(crate) suggested: BTreeMap<NodeId, String>,
    /// The members that are elsewhere than the log says.
    pub(crate) moved: BTreeMap<NodeId, Address>,
    /// The findings of the latest status.
    pub(crate) findings: Vec<(NodeId, Finding)>,
    /// The conditions that the replica has not got yet.
    pub(crate) conditions: BTreeMap<NodeId, Condition>,
    /// The same for the space on the disk, with an index that was applied before it was measured.
    pub(crate) measured: Option<(Space, Index)>,
    pub(crate) needed_space: u64,
    pub(crate) adjustment: Option<Adjustment>,
    /// The space of each member that has reported it lately.
    pub(crate) spaces: BTreeMap<NodeId, Space>,
    /// On a leader, the space that is not claimed yet.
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
struct Heard {
    connections: usize,
    reads_bulletins: bool,
    latest: Option<Bulletin>,
    /// When that bulletin arrived, if it did on the present connection.
    arrived: Option<Instant>,
}

/// A connection for messages from another server. It counts as open until this is dropped.
pub(crate) struct Connected(SharedMonitor, NodeId);

impl SharedMonitor {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Monitor> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn connected(&self, from: NodeId) -> Connected {
        let mut monitor = self.lock();
        let heard = monitor.peers.entry(from).or_default();
        heard.connections += 1;
        // It may have been started again, also with another release.
        (heard.reads_bulletins, heard.arrived) = (false, None);
        Connected(self.clone(), from)
    }
}

impl Connected {
    pub(crate) fn asks_for_bulletins(&self) {
        let mut monitor = self.0.lock();
        monitor.peers.entry(self.1).or_default().reads_bulletins = true;
        monitor.is_urgent = true;
    }

    pub(crate) fn tells(&self, bulletin: Bulletin) {
        let Monitor { peers, kept, conditions, .. } = &mut *self.0.lock();
        conditions.extend(bulletin.condition.map(|condition| (self.1, condition)));
        let heard = peers.entry(self.1).or_default();
        // What a server has applied is committed and on its disk, so it stays in its log.
        let had_more = |former: &Bulletin| {
            former.start != bulletin.start && former.applied > bulletin.started_with
        };
        if heard.latest.as_ref().is_some_and(had_more) {
            kept.note_went_back(self.1);
            tracing::error!(server = %self.1, "it has come back with an older copy of its data");
        }
        (heard.latest, heard.arrived) = (Some(bulletin), Some(Instant::now()));
    }
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.lock().peers.entry(self.1).or_default().connections -= 1;
    }
}

impl Monitor {
    fn connected(&self, server: NodeId) -> Option<&Heard> {
        self.peers.get(&server).filter(|heard| heard.connections > 0)
    }

    pub(crate) fn is_connected(&self, server: NodeId) -> bool {
        self.connected(server).is_some()
    }

    pub(crate) fn reads_bulletins(&self, server: NodeId) -> bool {
        self.connected(server).is_some_and(|heard| heard.reads_bulletins)
    }

    /// Returns the latest bulletin of a server, if it is fresh.
    pub(crate) fn bulletin(&self, server: NodeId) -> Option<&Bulletin> {
        let heard = self.connected(server)?;
        heard.latest.as_ref().filter(|_| heard.arrived.is_some_and(|time| time.elapsed() < FRESH))
    }

    /// Returns whether a server has applied the log up to `due`. A release without bulletins is believed to have.
    pub(crate) fn has_applied(&self, server: NodeId, due: Index) -> bool {
        !self.reads_bulletins(server)
            || self
                .bulletin(server)
                .is_some_and(|bulletin| bulletin.applied >= due && !bulletin.restores)
    }

    /// Returns whether this server works on its digest for a comparison.
    pub(crate) fn awaits(&self, round: Round) -> bool {
        self.own.digest == Some((round, Digest::Pending))
    }

    /// Notes this server's digest, unless another comparison has begun.
    pub(crate) fn digested(&mut self, round: Round, digest: Digest) {
        if self.awaits(round) {
            (self.own.digest, self.is_urgent) = (Some((round, digest)), true);
        }
    }

    /// Compares the digests that are known by now, for a comparison of this `age`.
    pub(crate) fn compare(&mut self, own: NodeId, members: &Membership, age: Duration) {
        let Some((round, own_digest)) = self.own.digest else { return };
        let digest = |id| match self.bulletin(id).map(|bulletin| bulletin.digest) {
            _ if id == own => own_digest,
            Some(Some((of, digest))) if of == round => digest,
            Some(_) if age < REACH => Digest::Pending,
            _ => Digest::Missing,
        };
        let digests = members.members().into_iter().map(|id| (id, digest(id))).collect();
        let comparison = Comparison::new(round.index, digests, members);
        self.kept.differing.retain(|id, _| {
            comparison.digests.get(id).is_some_and(|digest| Some(*digest) != comparison.agreed)
        });
        for server in comparison.differing() {
            if !self.kept.differing.contains_key(&server) {
                tracing::error!(%server, index = %round.index, "its state differs from that of others");
            }
            let finding =
                self.kept.differing.entry(server).or_insert(Finding::Disputed(round.index));
            if comparison.agreed.is_some() {
                *finding = Finding::Differs(round.index);
            }
        }
        self.comparison = Some(comparison);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: NodeId = NodeId(2);

    fn bulletin(start: u64, started_with: u64, applied: u64) -> Bulletin {
        Bulletin {
            start,
            started_with: Index(started_with),
            applied: Index(applied),
            ..Bulletin::default()
        }
    }

    #[test]
    fn a_server_that_comes_back_with_an_earlier_release_gets_no_bulletins() {
        let monitor = SharedMonitor::default();
        let former = monitor.connected(TWO);
        former.asks_for_bulletins();
        assert!(monitor.lock().reads_bulletins(TWO));
        let _present = monitor.connected(TWO);
        assert!(!monitor.lock().reads_bulletins(TWO));
    }

    #[test]
    fn a_state_may_go_back_at_a_start_and_a_log_may_not() {
        let monitor = SharedMonitor::default();
        for told in [bulletin(1, 0, 40), bulletin(1, 0, 50), bulletin(2, 50, 10)] {
            monitor.connected(TWO).tells(told);
        }
        assert!(!monitor.lock().kept.went_back(TWO));
        monitor.connected(TWO).tells(bulletin(3, 9, 60));
        assert!(monitor.lock().kept.went_back(TWO));
    }

    #[test]
    fn a_server_has_applied_what_it_says_unless_it_restores() {
        let monitor = SharedMonitor::default();
        let two = monitor.connected(TWO);
        two.asks_for_bulletins();
        let has = |index| monitor.lock().has_applied(TWO, Index(index));
        assert!(!has(1));
        two.tells(bulletin(1, 0, 50));
        assert!(has(50) && !has(51));
        two.tells(Bulletin { restores: true, ..bulletin(1, 0, 50) });
        assert!(!has(50));
    }
}
