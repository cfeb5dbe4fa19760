//! A transfer of the leadership, as the server that hands over sees it: from its beginning until a
//! leader is known after it (thesis, section 3.10).
//!
//! Meanwhile commands wait. They were accepted, so a refusal would send their clients to look for a
//! leader that nobody knows yet. When the transfer has ended, the clients are sent to the new leader,
//! or the commands are proposed here.

use std::time::Duration;

use raft_core::{Node, NodeId, Role, Term};

use super::effect::TransferId;
use crate::types::TransferError;

/// A transfer of the leadership whose outcome is not known yet.
#[derive(Clone, Debug)]
pub(crate) struct LeadershipTransfer {
    pub(crate) to: NodeId,
    /// The term in which this server led when the transfer began.
    term: Term,
    /// The time until which this server waits to learn of the next leader.
    until: Duration,
    /// The requests that wait for the outcome.
    pub(crate) requests: Vec<TransferId>,
}

impl LeadershipTransfer {
    /// Begins to wait for the outcome of a transfer that `node` has begun.
    pub(crate) fn new(
        to: NodeId,
        node: &Node,
        until: Duration,
        request: TransferId,
    ) -> LeadershipTransfer {
        LeadershipTransfer { to, term: node.current_term, until, requests: vec![request] }
    }

    /// Returns the time at which the outcome must be asked for even if no step was done.
    pub(crate) fn deadline(&self) -> Duration {
        self.until
    }

    /// Returns the outcome, if it is known.
    pub(crate) fn outcome(&self, now: Duration, node: &Node) -> Option<Result<(), TransferError>> {
        if let Role::Leader(leadership) = &node.role
            && node.current_term == self.term
        {
            // The node's own timer ends the transfer.
            return leadership.transfer.is_none().then_some(Err(TransferError::TimedOut));
        }
        match node.known_leader() {
            Some(leader) if leader == self.to => Some(Ok(())),
            Some(leader) => Some(Err(TransferError::OtherLeader { leader })),
            None => (now >= self.until).then_some(Err(TransferError::NoLeader)),
        }
    }
}
