//! Tickets: they make the refusal of a forwarded change of the members final.
//!
//! A change has no session, so a late copy of a refused attempt could succeed. Therefore each attempt travels under a
//! number of its own, its *ticket*, and is taken at most once. A ticket names the leader's term, because a restart
//! forgets which ones were taken.
//!
//! A server that is not a member knows no leader, and sends its contacts tickets that name term 0. Those are valid in
//! every term, so a contact that has restarted takes a late copy again. The refusal of such a ticket is not final, and
//! the sender reports an unknown outcome.

use std::collections::{BTreeMap, VecDeque};

use raft_core::{NodeId, Term};

/// The number of processes whose latest ticket is remembered.
const SENDERS: usize = 1024;

/// This bit, 31 bits of the term, and a count in 32 bits. No number of a call gets so high.
const IS_TICKET: u64 = 1 << 63;

/// Returns a ticket. A server that is no member knows no term, and names term 0.
fn ticket(term: Term, count: u32) -> u64 {
    IS_TICKET | term.0 << 32 | u64::from(count)
}

pub(super) fn is_ticket(number: u64) -> bool {
    number >= IS_TICKET
}

/// Returns whether a ticket expires with a leader's term, so that no copy of it is taken after a restart.
pub(super) fn expires(number: u64) -> bool {
    number > ticket(Term::ZERO, u32::MAX)
}

/// The tickets that this server has sent and that have no outcome yet.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct IssuedTickets {
    /// The number of each ticket's call.
    calls: BTreeMap<u64, u64>,
    count: u32,
}

impl IssuedTickets {
    pub(super) fn issue(&mut self, term: Term, call: u64) -> u64 {
        self.count = self.count.wrapping_add(1);
        let ticket = ticket(term, self.count);
        self.calls.insert(ticket, call);
        ticket
    }

    pub(super) fn call_of(&self, ticket: u64) -> Option<u64> {
        self.calls.get(&ticket).copied()
    }

    pub(super) fn remove(&mut self, ticket: u64) {
        self.calls.remove(&ticket);
    }

    pub(super) fn remove_all_of(&mut self, call: u64) {
        self.calls.retain(|_, it| *it != call);
    }
}

/// The latest ticket that was taken from each server and session.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct TakenTickets(VecDeque<((NodeId, u64), u64)>);

impl TakenTickets {
    /// Takes a ticket, unless it may have been taken before. `led_term` is the term that this server leads.
    pub(super) fn take(
        &mut self,
        sender: (NodeId, u64),
        number: u64,
        led_term: Option<Term>,
    ) -> bool {
        let names = |term| ticket(term, 0) >> 32 == number >> 32;
        let count = number & u64::from(u32::MAX);
        let is_old = self.0.iter().any(|(known, latest)| *known == sender && count <= *latest);
        if is_old || !(names(Term::ZERO) || led_term.is_some_and(names)) {
            return false;
        }
        self.0.retain(|(known, _)| *known != sender);
        self.0.push_front((sender, count));
        self.0.truncate(SENDERS);
        true
    }
}
