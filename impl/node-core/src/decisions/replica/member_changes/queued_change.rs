//! A change of a member that has not begun, because the leader does not know yet whether the servers that it
//! needs answer.
//!
//! A server that answered before the request may have died since. So only answers to the leader that arrive after
//! it count. Every heartbeat asks for one. A server that gives none for
//! [`Timing::silence_limit`](crate::decisions::replica::timers::Timing::silence_limit) does not answer.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::{Node, NodeId};

use super::voter_check::check_voters;
use crate::decisions::replica::followers::Followers;
use crate::types::{MemberChange, MemberChangeError};

/// A change of a member that has not begun.
#[derive(Clone, Debug)]
pub(super) struct QueuedChange {
    pub(super) change: MemberChange,
    /// The time of the request.
    since: Duration,
    /// The time from which on servers that have not answered count as silent.
    until: Duration,
    address: AddressCheck,
}

/// The check of the new address of a member that answers at its present one.
#[derive(Clone, Debug)]
enum AddressCheck {
    NotNeeded,
    Due { server: NodeId, address: String },
    UnderWay,
    Done(Result<(), String>),
}

impl QueuedChange {
    /// Asks for a change now, and waits for silent servers for the `timeout`.
    pub(super) fn new(change: MemberChange, now: Duration, timeout: Duration) -> QueuedChange {
        QueuedChange { change, since: now, until: now + timeout, address: AddressCheck::NotNeeded }
    }

    /// Returns whether the servers that the change needs have answered, or whether that does not matter.
    ///
    /// # Errors
    ///
    /// They do not answer, and the change must not begin.
    pub(super) fn may_begin(
        &mut self,
        now: Duration,
        node: &Node,
        followers: &Followers,
    ) -> Result<bool, MemberChangeError> {
        // Without the leadership, or while another change is in flight, it is refused in any case.
        if self.change.is_forced() || !node.is_leader() || node.is_changing_members() {
            return Ok(true);
        }
        let Some(wanted) = self.change.applied_to(&node.membership)? else { return Ok(true) };
        let answers = |id: &NodeId| *id == node.id() || followers.has_answered(*id, self.since);
        let answering: BTreeSet<NodeId> =
            node.membership.members().into_iter().filter(answers).collect();
        let is_over = now >= self.until;
        match check_voters(&answering, &node.membership.voters, &wanted.voters) {
            Err(_) if !is_over => return Ok(false),
            checked => checked?,
        }
        match self.change.new_address(&node.membership) {
            // This server cannot tell whether the others reach it at another address.
            Some((server, _)) if server == node.id() => Ok(true),
            // A server that was stopped may move to any address.
            Some((server, _)) if !answering.contains(&server) => Ok(is_over),
            Some((server, address)) => {
                let address = address.to_owned();
                self.is_found(server, address)
            }
            None => Ok(true),
        }
    }

    /// Returns whether a member answers at its new address.
    fn is_found(&mut self, server: NodeId, address: String) -> Result<bool, MemberChangeError> {
        match &self.address {
            AddressCheck::NotNeeded => {
                self.address = AddressCheck::Due { server, address };
                Ok(false)
            }
            AddressCheck::Due { .. } | AddressCheck::UnderWay => Ok(false),
            AddressCheck::Done(Ok(())) => Ok(true),
            AddressCheck::Done(Err(why)) => {
                Err(MemberChangeError::NotThere { server, address, why: why.clone() })
            }
        }
    }

    /// Returns the member whose new address has to be checked, and the address, if nobody has been asked yet.
    pub(super) fn begin_address_check(&mut self) -> Option<(NodeId, String)> {
        let AddressCheck::Due { server, address } = &self.address else { return None };
        let due = (*server, address.clone());
        self.address = AddressCheck::UnderWay;
        Some(due)
    }

    /// Notes whether the member answers at its new address, or why not.
    pub(super) fn end_address_check(&mut self, found: Result<(), String>) {
        self.address = AddressCheck::Done(found);
    }
}
