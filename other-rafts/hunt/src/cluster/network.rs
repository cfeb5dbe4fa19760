//! The network of a run: all messages that were ever sent, and which of them may arrive.
//!
//! An *unordered* network may deliver any of them at any time. An *ordered* one is like TCP. Each pair of servers has a
//! connection, which keeps the order and loses messages only when it breaks. Both ends learn of that, each at its own
//! time: the news travels to the second end as a letter, behind the messages that may still arrive.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Index, LogPosition, Term};
use raft_driver::{Input, Role, Sent, View};
use raft_support::printable::printable_line;
use rustc_hash::FxBuildHasher;

/// A message, or the news of a broken connection.
pub(crate) struct Packet {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) arrival: Arc<Input>,
    /// The message as tables show it.
    pub(crate) words: Arc<str>,
    /// A hash of its [`kind`].
    pub(crate) kind: u64,
    /// The term of the sender.
    pub(crate) term: u64,
    /// Whether it names a term that the sender has left since.
    is_of_former_term: bool,
    /// The end of the sender's log, if the sender is a candidate.
    pub(crate) candidate: Option<LogPosition>,
    pub(crate) after_writes: u64,
    /// Whether the sender waits for an answer to it.
    is_call: bool,
}

/// Returns the words of a message before its first number or list: `append t`.
pub(crate) fn kind(words: &str) -> impl Iterator<Item = char> {
    words.chars().take_while(|letter| !matches!(letter, '[' | '0'..='9')).take(24)
}

impl Packet {
    /// Returns a message of a server that has this view afterwards.
    pub(crate) fn new(from: u64, sender: &View, sent: Sent) -> Arc<Packet> {
        let term = sender.log.last().map_or(sender.snapshot.term, |entry| entry.term);
        let last = LogPosition { term: Term(term), index: Index(sender.last_index()) };
        Arc::new(Packet {
            from,
            to: sent.to,
            words: printable_line(sent.words()).split_whitespace().join(" ").into(),
            kind: FxBuildHasher.hash_one(kind(sent.words()).collect::<String>()),
            term: sender.term,
            is_of_former_term: sent.term.is_some_and(|term| term < sender.term),
            candidate: (sender.role == Role::Candidate).then_some(last),
            after_writes: sent.after_writes,
            is_call: sender.calls.iter().any(|it| it.to == sent.to && it.message == sent.message),
            arrival: Arc::new(Input::Receive {
                from,
                message: sent.message,
                answers: sent.answers,
            }),
        })
    }

    /// Returns whether its words are these, wherever the blanks are: a narrow table breaks a long word.
    pub(crate) fn has_letters_of(&self, words: &str) -> bool {
        let is_letter = |letter: &char| *letter != ' ';
        self.words.chars().filter(is_letter).eq(words.chars().filter(is_letter))
    }

    pub(crate) fn is_break(&self) -> bool {
        self.arrival.breaks_connection_to().is_some()
    }

    /// Returns whether this may be a request, and another packet its answer in the present term of the server that
    /// answers. Only calls say so for sure.
    pub(crate) fn may_be_answered_by(&self, other: &Packet) -> bool {
        let Input::Receive { message, answers: None, .. } = &*self.arrival else { return false };
        let is_named =
            matches!(&*other.arrival, Input::Receive { answers: Some(it), .. } if it == message);
        other.to == self.from && !other.is_of_former_term && (is_named || !self.is_call)
    }

    /// Returns whether a server with this view takes it. An answer needs an open call.
    pub(crate) fn reaches(&self, receiver: &View) -> bool {
        let is_awaited = match &*self.arrival {
            Input::Receive { answers: Some(request), .. } => {
                receiver.calls.iter().any(|call| call.to == self.from && call.message == *request)
            }
            _ => true,
        };
        is_awaited && receiver.role != Role::Stopped
    }

    /// Returns the message as the driver has sent it.
    pub(crate) fn sent(&self) -> Option<Sent> {
        let Input::Receive { message, answers, .. } = Input::clone(&self.arrival) else {
            return None;
        };
        let (text, after_writes) = (self.words.to_string(), self.after_writes);
        Some(Sent { to: self.to, message, answers, term: Some(self.term), text, after_writes })
    }
}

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
        let (arrival, words) = (Arc::new(Input::broken_connection(server)), Arc::default());
        let (from, to) = (server, peer);
        let news = Packet {
            from,
            to,
            arrival,
            words,
            kind: 0,
            term: 0,
            is_of_former_term: false,
            candidate: None,
            after_writes: 0,
            is_call: false,
        };
        let (packet, fate) = (Arc::new(news), Fate::UnderWay);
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

#[cfg(test)]
mod tests {
    use raft_driver::Call;

    use super::*;

    /// Returns a message from n1 to n2, or back. Its sender waits for an answer if it ends with `?`.
    fn packet(to: u64, message: &str, answers: Option<&str>) -> Arc<Packet> {
        let calls =
            Vec::from_iter(message.ends_with('?').then(|| Call { to, message: message.into() }));
        let (message, answers) = (message.into(), answers.map(Into::into));
        let sent = Sent { to, message, answers, term: None, text: String::new(), after_writes: 0 };
        Packet::new(3 - to, &View { calls, ..View::default() }, sent)
    }

    #[test]
    fn a_call_is_answered_only_by_what_names_it() {
        let request = packet(2, "vote?", None);
        assert!(request.may_be_answered_by(&packet(1, "vote", Some("vote?"))));
        assert!(!request.may_be_answered_by(&packet(1, "heartbeat", None)));
    }

    #[test]
    fn any_message_back_may_answer_another_request() {
        assert!(packet(2, "ask", None).may_be_answered_by(&packet(1, "vote", None)));
    }

    #[test]
    fn an_answer_is_no_request() {
        assert!(
            !packet(2, "stale", Some("append?")).may_be_answered_by(&packet(1, "append", None))
        );
    }
}
