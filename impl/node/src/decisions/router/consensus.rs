//! What a router needs of its replica. `raftgate model requests` puts an abstract log behind this interface.

use std::time::Duration;

use raft_core::{Bytes, Index, Membership, NodeId, Term, TermAt};

use crate::decisions::node_stepper::ProposalId;
use crate::decisions::replica::Replica;
use crate::decisions::replica::effect::{MemberChangeId, ReaderId};
use crate::types::{Bounds, MemberChange, ProposeError};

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
    /// Returns the part of a command's latency that does not depend on the load.
    fn base_latency(&self) -> Duration;
    fn is_stopping(&self) -> bool;
    fn differs(&self) -> bool;
    fn log_is_full_at(&self, now: Duration, server: NodeId) -> bool;

    /// # Errors
    ///
    /// This proposal was not appended, and never will be.
    fn propose(&mut self, now: Duration, command: Bytes) -> Result<ProposalId, ProposeError>;
    fn read(&mut self, now: Duration) -> ReaderId;
    fn change_member(&mut self, now: Duration, change: MemberChange) -> MemberChangeId;
    fn apply_without_delay(&mut self, index: Index);

    fn take_snapshot(&mut self);
    fn stored_snapshot(&self) -> Option<Index>;
    fn snapshots_fail(&self) -> bool;
    fn scrub_since(&mut self, time: Duration) -> bool;
    fn awaits_entry(&self) -> bool;

    fn leads(&self) -> bool {
        self.led_term().is_some()
    }
}

impl Consensus for Replica {
    #[inline]
    fn base_latency(&self) -> Duration {
        self.base_latency
    }

    #[inline]
    fn id(&self) -> NodeId {
        self.stepper().node().id()
    }

    #[inline]
    fn leader(&self) -> Option<(Term, NodeId)> {
        let node = self.stepper().node();
        node.known_leader().map(|leader| (node.current_term, leader))
    }

    #[inline]
    fn led_term(&self) -> Option<Term> {
        Replica::led_term(self)
    }

    #[inline]
    fn membership(&self) -> &Membership {
        &self.stepper().node().membership
    }

    #[inline]
    fn commit_index(&self) -> Index {
        self.stepper().node().commit_index
    }

    #[inline]
    fn has_committed_in(&self, term: Term) -> bool {
        let node = self.stepper().node();
        node.log.term_at(node.commit_index) == TermAt::Present(term)
    }

    #[inline]
    fn last_applied(&self) -> Index {
        self.stepper().node().last_applied
    }

    #[inline]
    fn bounds(&self) -> &Bounds {
        Replica::bounds(self)
    }

    #[inline]
    fn election_timeout(&self) -> Duration {
        self.timing().election_max
    }

    #[inline]
    fn is_stopping(&self) -> bool {
        Replica::is_stopping(self)
    }

    #[inline]
    fn differs(&self) -> bool {
        Replica::differs(self)
    }

    #[inline]
    fn log_is_full_at(&self, now: Duration, server: NodeId) -> bool {
        Replica::log_is_full_at(self, now, server)
    }

    #[inline]
    fn propose(&mut self, now: Duration, command: Bytes) -> Result<ProposalId, ProposeError> {
        Replica::propose(self, now, command)
    }

    #[inline]
    fn read(&mut self, now: Duration) -> ReaderId {
        Replica::read(self, now)
    }

    #[inline]
    fn change_member(&mut self, now: Duration, change: MemberChange) -> MemberChangeId {
        Replica::change_member(self, now, change)
    }

    #[inline]
    fn apply_without_delay(&mut self, index: Index) {
        Replica::apply_without_delay(self, index);
    }

    #[inline]
    fn take_snapshot(&mut self) {
        Replica::take_snapshot(self);
    }

    #[inline]
    fn stored_snapshot(&self) -> Option<Index> {
        Replica::stored_snapshot(self)
    }

    #[inline]
    fn snapshots_fail(&self) -> bool {
        Replica::snapshots_fail(self)
    }

    #[inline]
    fn scrub_since(&mut self, time: Duration) -> bool {
        Replica::scrub_since(self, time)
    }

    #[inline]
    fn awaits_entry(&self) -> bool {
        Replica::awaits_entry(self)
    }
}
