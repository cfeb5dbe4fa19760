//! The simulated network. It keeps every message ever sent, so that any of them can be delayed or duplicated.
//!
//! An *unordered* network may deliver any message at any time. An *ordered* network models TCP: each pair of servers
//! has a FIFO connection that loses messages only when it breaks. One end notices the break first. The other end then gets
//! a *reset* packet, queued behind the messages that may still arrive.

use std::sync::Arc;

use crate::fuzz_target::Packet;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    InFlight,
    /// Dropped, although an unordered network may still deliver the message later.
    Lost,
    Arrived,
}

/// One transmission of a packet, identified by its index in [`Network::envelopes`].
#[derive(Clone)]
pub(crate) struct Envelope {
    pub(crate) packet: Arc<Packet>,
    pub(crate) delivery: Delivery,
    /// Whether the sender was a pre-candidate. Such a message must not reset the receiver's election timer.
    pub(crate) is_of_pre_candidate: bool,
}

/// The network faults in a run that TCP would prevent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Disorder {
    /// A message arrives twice.
    pub repeats: bool,
    /// A message arrives after a later one between the same servers.
    pub overtakes: bool,
}

impl Disorder {
    /// Returns whether the run has a duplicated or reordered message.
    pub fn is_needed(self) -> bool {
        self.repeats || self.overtakes
    }
}

#[derive(Clone, Default)]
pub(crate) struct Network {
    pub(crate) is_ordered: bool,
    pub(crate) envelopes: Vec<Envelope>,
    pub(crate) disorder: Disorder,
}

impl Network {
    pub(crate) fn send(&mut self, packet: &Arc<Packet>, is_of_pre_candidate: bool) {
        let is_broken = self.is_ordered && self.reset(packet.to, packet.from).is_some();
        let delivery = if is_broken { Delivery::Lost } else { Delivery::InFlight };
        self.envelopes.push(Envelope { packet: Arc::clone(packet), delivery, is_of_pre_candidate });
    }

    /// Returns the indexes of all messages from one server to another, oldest first.
    pub(crate) fn between(&self, from: u64, to: u64) -> impl DoubleEndedIterator<Item = usize> {
        let is_it =
            move |envelope: &Envelope| (envelope.packet.from, envelope.packet.to) == (from, to);
        (0..self.envelopes.len()).filter(move |it| is_it(&self.envelopes[*it]))
    }

    pub(crate) fn in_flight(&self) -> impl Iterator<Item = usize> {
        (0..self.envelopes.len()).filter(|it| self.envelopes[*it].delivery == Delivery::InFlight)
    }

    pub(crate) fn packet(&self, envelope: usize) -> &Arc<Packet> {
        &self.envelopes[envelope].packet
    }

    /// Returns the oldest message in flight on the same connection as `envelope`.
    pub(crate) fn head_of_connection(&self, envelope: usize) -> usize {
        let Packet { from, to, .. } = **self.packet(envelope);
        self.between(from, to)
            .find(|it| self.envelopes[*it].delivery == Delivery::InFlight)
            .unwrap_or(envelope)
    }

    /// Returns whether delivering a message now would duplicate or reorder it.
    pub(crate) fn is_late(&self, envelope: usize) -> bool {
        let Packet { from, to, .. } = **self.packet(envelope);
        let mut from_it_on = self.between(from, to).rev().take_while(|it| *it >= envelope);
        from_it_on.any(|it| self.envelopes[it].delivery == Delivery::Arrived)
    }

    pub(crate) fn arrive(&mut self, envelope: usize) {
        if self.envelopes[envelope].delivery == Delivery::Arrived {
            self.disorder.repeats = true;
        } else {
            self.disorder.overtakes |= self.is_late(envelope);
        }
        self.envelopes[envelope].delivery = Delivery::Arrived;
    }

    pub(crate) fn lose(&mut self, envelope: usize) {
        if self.envelopes[envelope].delivery == Delivery::InFlight {
            self.envelopes[envelope].delivery = Delivery::Lost;
        }
    }

    /// Breaks the connection at `server`'s end. `server` receives no more messages over that connection.
    pub(crate) fn break_connection(&mut self, server: u64, peer: u64) {
        if let Some(reset) = self.reset(peer, server) {
            return self.lose_between(peer, server, 0..=reset);
        }
        self.lose_between(peer, server, 0..=usize::MAX);
        if let Some(reset) = self.reset(server, peer) {
            // The peer has not received the previous reset yet, so it never saw the connection that breaks now.
            return self.lose_between(server, peer, reset + 1..=usize::MAX);
        }
        let (packet, delivery) = (Packet::reset(server, peer), Delivery::InFlight);
        self.envelopes.push(Envelope { packet, delivery, is_of_pre_candidate: false });
    }

    /// Ends the connections of a server that crashes.
    pub(crate) fn crash(&mut self, server: u64, servers: u64) {
        for peer in
            (1..=servers).filter(|peer| self.is_ordered && *peer != server).collect::<Vec<_>>()
        {
            self.lose_between(peer, server, 0..=usize::MAX);
            self.break_connection(server, peer);
        }
    }

    /// Returns the reset that is in flight from one server to another, if any.
    fn reset(&self, from: u64, to: u64) -> Option<usize> {
        let is_reset = |envelope: &Envelope| {
            envelope.delivery == Delivery::InFlight && envelope.packet.is_reset()
        };
        self.between(from, to).rfind(|it| is_reset(&self.envelopes[*it]))
    }

    fn lose_between(&mut self, from: u64, to: u64, which: std::ops::RangeInclusive<usize>) {
        let lost: Vec<usize> = self.between(from, to).filter(|it| which.contains(it)).collect();
        for envelope in lost {
            self.lose(envelope);
        }
    }
}
