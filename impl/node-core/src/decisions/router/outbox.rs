//! Batches the router's requests and responses to other servers.
//!
//! Invariant: the parts for one server and session leave in order, so a probe follows the attempt that it asks about.

use std::collections::BTreeMap;

use raft_core::NodeId;

use super::leader::CallId;
use crate::messages::forwarded::{Ask, Forwarded, Outcome, Part};
use crate::messages::wire::BATCH_BYTES;

/// The unsent parts, by their receiver and the caller's session.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Outbox(BTreeMap<(NodeId, u64), Vec<(u64, Part)>>);

impl Outbox {
    pub(super) fn request(&mut self, to: NodeId, session: u64, number: u64, ask: Ask) {
        self.0.entry((to, session)).or_default().push((number, Part::Ask(ask)));
    }

    /// Asks whether a leader still works on an attempt. On the wire this is a read with the attempt's number, which
    /// every release understands: the leader ignores it while it has the attempt, and otherwise returns a read index.
    pub(super) fn probe(&mut self, leader: NodeId, session: u64, number: u64) {
        self.request(leader, session, number, Ask::Read);
    }

    pub(super) fn respond(&mut self, call: CallId, outcome: Outcome) {
        let parts = self.0.entry((call.server, call.session)).or_default();
        parts.push((call.number, Part::Outcome(outcome)));
    }

    /// Returns all parts, in messages that each fit into a frame.
    pub(super) fn take(&mut self) -> Vec<(NodeId, Forwarded)> {
        let mut messages = Vec::new();
        for ((to, session), all) in std::mem::take(&mut self.0) {
            let mut all = all.into_iter().peekable();
            while all.peek().is_some() {
                let (mut parts, mut bytes) = (Vec::new(), 0);
                while let Some((number, part)) = all.next_if(|_| bytes < BATCH_BYTES) {
                    bytes += part.bytes();
                    parts.push((number, part));
                }
                messages.push((to, Forwarded { session, parts }));
            }
        }
        messages
    }
}
