//! What a router needs of its replica. `raftgate model requests` puts an abstract log behind this interface.

use std::time::Duration;

use raft_core::{Bytes, Index, Membership, NodeId, Term, TermAt};

use super::effect::{MemberChangeId, ReaderId};
use super::restrictions::Verdict;
use super::{Bounds, Replica};
use crate::decisions::adaptive_window::Baseline;
use crate::decisions::lifecycle::{Fence, Participation};
use crate::decisions::node_stepper::ProposalId;
use crate::types::{MemberChange, ProposeError};

/// One server's access to the replicated log. [`Replica`] documents the methods of the same names.
///
/// Each accepted request is answered by one effect. No two open requests have the same id, whatever their kinds.
#[doc(hidden)]
pub trait Consensus {
    fn id(&self) -> NodeId;
    /// Returns the leader that this server knows, which may have been deposed.
    fn leader(&self) -> Option<(Term, NodeId)>;
    fn led_term(&self) -> Option<Term>;
    /// Returns the latest configuration in the log, committed or not.
    fn membership(&self) -> &Membership;
    fn commit_index(&self) -> Index;
    /// Returns whether the entry at the commit index has this term.
    fn has_committed_in(&self, term: Term) -> bool;
    fn last_applied(&self) -> Index;

    fn bounds(&self) -> &Bounds;
    fn election_timeout(&self) -> Duration;
    fn is_stopping(&self) -> bool;
    fn differs(&self) -> bool;
    fn log_is_full_at(&self, now: Duration, server: NodeId) -> bool;

    /// # Errors
    ///
    /// This proposal was not appended, and never will be.
    fn propose(&mut self, now: Duration, command: Bytes) -> Result<ProposalId, ProposeError>;
    fn read(&mut self, now: Duration) -> ReaderId;
    fn change_member(&mut self, now: Duration, change: MemberChange) -> MemberChangeId;
    /// Has the entries up to `index` applied as soon as they are committed, because a read waits for them.
    fn apply_without_delay(&mut self, index: Index);

    fn take_snapshot(&mut self);
    fn stored_snapshot(&self) -> Option<Index>;
    fn snapshots_fail(&self) -> bool;
    /// Returns whether a scrub that began at this time or later has ended. Asks for one otherwise.
    fn scrub_since(&mut self, time: Duration) -> bool;
    fn awaits_entry(&self) -> bool;

    fn leads(&self) -> bool {
        self.led_term().is_some()
    }

    /// Returns whether the state is unconfirmed, and not yet known to differ.
    fn awaits_verdict(&self) -> bool {
        false
    }

    fn baseline(&self) -> Baseline {
        Baseline::default()
    }

    fn participation(&self) -> Participation {
        Participation::Full
    }

    fn fence(&self) -> Option<&Fence> {
        None
    }
}

impl Consensus for Replica {
    fn awaits_verdict(&self) -> bool {
        self.restrictions.is_unconfirmed() && !self.differs()
    }

    fn participation(&self) -> Participation {
        self.restrictions.participation()
    }

    fn fence(&self) -> Option<&Fence> {
        self.restrictions.fence()
    }

    fn baseline(&self) -> Baseline {
        self.commands.baseline()
    }

    fn id(&self) -> NodeId {
        self.cx.node().id()
    }

    fn leader(&self) -> Option<(Term, NodeId)> {
        let node = self.cx.node();
        node.known_leader().map(|leader| (node.current_term, leader))
    }

    fn led_term(&self) -> Option<Term> {
        Replica::led_term(self)
    }

    fn membership(&self) -> &Membership {
        &self.cx.node().membership
    }

    fn commit_index(&self) -> Index {
        self.cx.node().commit_index
    }

    fn has_committed_in(&self, term: Term) -> bool {
        let node = self.cx.node();
        node.log.term_at(node.commit_index) == TermAt::Present(term)
    }

    fn last_applied(&self) -> Index {
        self.cx.node().last_applied
    }

    fn bounds(&self) -> &Bounds {
        &self.cx.bounds
    }

    fn election_timeout(&self) -> Duration {
        self.cx.timing.election_max
    }

    fn is_stopping(&self) -> bool {
        self.restrictions.stop_deadline().is_some()
    }

    fn differs(&self) -> bool {
        self.restrictions.verdict() == Verdict::Differs
    }

    fn log_is_full_at(&self, now: Duration, server: NodeId) -> bool {
        let reported = || self.cx.peers.of(now, server).is_some_and(|it| it.log.is_full);
        if server == self.id() { self.cx.is_log_full() } else { reported() }
    }

    fn propose(&mut self, now: Duration, command: Bytes) -> Result<ProposalId, ProposeError> {
        Replica::propose(self, now, command)
    }

    fn read(&mut self, now: Duration) -> ReaderId {
        Replica::read(self, now)
    }

    fn change_member(&mut self, now: Duration, change: MemberChange) -> MemberChangeId {
        Replica::change_member(self, now, change)
    }

    fn apply_without_delay(&mut self, index: Index) {
        self.applying.await_index(index);
    }

    fn take_snapshot(&mut self) {
        Replica::take_snapshot(self);
    }

    fn stored_snapshot(&self) -> Option<Index> {
        self.compaction.stored_snapshot(&self.cx)
    }

    fn snapshots_fail(&self) -> bool {
        self.compaction.is_failing()
    }

    fn scrub_since(&mut self, time: Duration) -> bool {
        self.scrub.is_done_since(time)
    }

    fn awaits_entry(&self) -> bool {
        self.compaction.awaits_entry(&self.cx)
    }
}
