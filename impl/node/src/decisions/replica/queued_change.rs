//! A change of a member that has not begun, because the leader does not know yet whether the servers that it
//! needs answer.
//!
//! A server that answered before the request may have died since. So only answers to the leader that arrive after
//! it count. Every heartbeat asks for one. A server that gives none for
//! [`Timing::silence_limit`](crate::decisions::replica::timers::Timing::silence_limit) does not answer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{Membership, Node, NodeId};

use super::voter_check::check_voters;
use crate::types::{MemberChange, MemberChangeError};

/// A change of a member that has not begun.
#[derive(Clone, Debug)]
pub(crate) struct QueuedChange {
    pub(crate) change: MemberChange,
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
    /// Asks for a change now, and waits for silent servers as long as `patience`.
    pub(crate) fn new(change: MemberChange, now: Duration, patience: Duration) -> QueuedChange {
        QueuedChange { change, since: now, until: now + patience, address: AddressCheck::NotNeeded }
    }

    /// Returns whether the servers that the change to `wanted` needs have answered. `node` leads, and `answered`
    /// has the times of the last answers to it.
    ///
    /// # Errors
    ///
    /// They do not answer, and the change must not begin.
    pub(crate) fn is_supported(
        &mut self,
        now: Duration,
        node: &Node,
        answered: &BTreeMap<NodeId, Duration>,
        wanted: &Membership,
    ) -> Result<bool, MemberChangeError> {
        let answers = |id: &NodeId| {
            *id == node.id() || answered.get(id).is_some_and(|time| *time >= self.since)
        };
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
    pub(crate) fn begin_address_check(&mut self) -> Option<(NodeId, String)> {
        let AddressCheck::Due { server, address } = &self.address else { return None };
        let due = (*server, address.clone());
        self.address = AddressCheck::UnderWay;
        Some(due)
    }

    /// Notes whether the member answers at its new address, or why not.
    pub(crate) fn end_address_check(&mut self, found: Result<(), String>) {
        self.address = AddressCheck::Done(found);
    }
}
