//! The network of a run: all messages that were ever sent, and which of them may arrive.
//!
//! An *unordered* network may deliver any of them at any time. An *ordered* one is like TCP. Each pair of servers has a
//! connection, which keeps the order and loses messages only when it breaks. Both ends learn of that, each at its own
//! time: the news travels to the second end as a letter, behind the messages that may still arrive.

use std::sync::Arc;

use crate::target::packet::Packet;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    UnderWay,
    /// Lost. On an unordered network it may be only late.
    Lost,
    Arrived,
}

/// One sending of a packet. A letter is known by its place in the network.
#[derive(Clone)]
pub(crate) struct Letter {
    pub(crate) packet: Arc<Packet>,
    pub(crate) fate: Fate,
    /// Whether its sender asks for pre-votes, and has not led in that step. So it puts off nobody's election.
    pub(crate) is_of_pre_candidate: bool,
}

/// What a run needs of a network that TCP does not do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Disorder {
    /// A message arrives twice.
    pub repeats: bool,
    /// A message arrives after a later one between the same servers.
    pub overtakes: bool,
}

impl Disorder {
    /// Returns whether the run needs anything that TCP does not do.
    pub fn is_needed(self) -> bool {
        self.repeats || self.overtakes
    }
}

#[derive(Clone, Default)]
pub(crate) struct Network {
    pub(crate) is_ordered: bool,
    pub(crate) letters: Vec<Letter>,
    pub(crate) disorder: Disorder,
}

impl Network {
    pub(crate) fn send(&mut self, packet: &Arc<Packet>, is_of_pre_candidate: bool) {
        let is_broken = self.is_ordered && self.news(packet.to, packet.from).is_some();
        let fate = if is_broken { Fate::Lost } else { Fate::UnderWay };
        self.letters.push(Letter { packet: Arc::clone(packet), fate, is_of_pre_candidate });
    }

    /// Returns the letters from one server to another, the oldest first.
    pub(crate) fn between(&self, from: u64, to: u64) -> impl DoubleEndedIterator<Item = usize> {
        let is_it = move |letter: &Letter| (letter.packet.from, letter.packet.to) == (from, to);
        (0..self.letters.len()).filter(move |it| is_it(&self.letters[*it]))
    }

    /// Returns the letters that are under way, the oldest first.
    pub(crate) fn under_way(&self) -> impl Iterator<Item = usize> {
        (0..self.letters.len()).filter(|it| self.letters[*it].fate == Fate::UnderWay)
    }

    pub(crate) fn packet(&self, letter: usize) -> &Arc<Packet> {
        &self.letters[letter].packet
    }

    /// Returns the oldest letter that is under way on the connection of this one.
    pub(crate) fn first_beside(&self, letter: usize) -> usize {
        let Packet { from, to, .. } = **self.packet(letter);
        self.between(from, to).find(|it| self.letters[*it].fate == Fate::UnderWay).unwrap_or(letter)
    }

    /// Returns whether a letter would arrive after itself, or after a later one.
    pub(crate) fn is_late(&self, letter: usize) -> bool {
        let Packet { from, to, .. } = **self.packet(letter);
        let mut from_it_on = self.between(from, to).rev().take_while(|it| *it >= letter);
        from_it_on.any(|it| self.letters[it].fate == Fate::Arrived)
    }

    pub(crate) fn arrive(&mut self, letter: usize) {
        if self.letters[letter].fate == Fate::Arrived {
            self.disorder.repeats = true;
        } else {
            self.disorder.overtakes |= self.is_late(letter);
        }
        self.letters[letter].fate = Fate::Arrived;
    }

    pub(crate) fn lose(&mut self, letter: usize) {
        if self.letters[letter].fate == Fate::UnderWay {
            self.letters[letter].fate = Fate::Lost;
        }
    }

    /// Lets a server learn that its connection to a peer is broken. It gets nothing more from that connection.
    pub(crate) fn break_connection(&mut self, server: u64, peer: u64) {
        if let Some(news) = self.news(peer, server) {
            return self.lose_between(peer, server, 0..=news);
        }
        self.lose_between(peer, server, 0..=usize::MAX);
        if let Some(news) = self.news(server, peer) {
            // The peer has not even seen the connection that breaks now.
            return self.lose_between(server, peer, news + 1..=usize::MAX);
        }
        let (packet, fate) = (Packet::reset(server, peer), Fate::UnderWay);
        self.letters.push(Letter { packet, fate, is_of_pre_candidate: false });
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

    /// Returns the news of a broken connection, if it is under way from one server to another.
    fn news(&self, from: u64, to: u64) -> Option<usize> {
        let is_news = |letter: &Letter| letter.fate == Fate::UnderWay && letter.packet.is_break();
        self.between(from, to).rfind(|it| is_news(&self.letters[*it]))
    }

    fn lose_between(&mut self, from: u64, to: u64, which: std::ops::RangeInclusive<usize>) {
        let lost: Vec<usize> = self.between(from, to).filter(|it| which.contains(it)).collect();
        for letter in lost {
            self.lose(letter);
        }
    }
}
