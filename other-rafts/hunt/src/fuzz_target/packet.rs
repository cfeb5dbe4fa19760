//! A message that a server has sent.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{Index, LogPosition, Term};
use raft_driver::{Input, Role, Sent, View};
use raft_support::printable::printable_line;
use rustc_hash::FxBuildHasher;

/// A message, or a connection reset.
pub(crate) struct Packet {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) arrival: Arc<Input>,
    /// The message's text, as printed in reports and scripts.
    pub(crate) words: Arc<str>,
    /// A hash of the message's [`kind`].
    pub(crate) kind: u64,
    /// The term of the sender.
    pub(crate) term: u64,
    /// Whether the message's term is older than its sender's.
    is_of_former_term: bool,
    /// The sender's last log position, if the sender is a candidate.
    pub(crate) candidate: Option<LogPosition>,
    pub(crate) after_writes: u64,
    /// Whether this is an RPC request, for which the sender awaits a response.
    is_call: bool,
}

/// Returns the text of a message before its first number or list, such as `append t`.
pub(crate) fn kind(words: &str) -> impl Iterator<Item = char> {
    words.chars().take_while(|it| !matches!(it, '[' | '0'..='9')).take(24)
}

impl Packet {
    /// `sender` is the sender's view after the step.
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

    /// Returns the notification that a connection has broken, like a TCP reset.
    pub(crate) fn reset(from: u64, to: u64) -> Arc<Packet> {
        Arc::new(Packet {
            from,
            to,
            arrival: Arc::new(Input::Disconnect { peer: from }),
            words: Arc::default(),
            kind: 0,
            term: 0,
            is_of_former_term: false,
            candidate: None,
            after_writes: 0,
            is_call: false,
        })
    }

    /// Compares the text with `words`, ignoring spaces: text pasted from a report's table may be wrapped in mid-word.
    pub(crate) fn matches_ignoring_spaces(&self, words: &str) -> bool {
        let is_visible = |it: &char| *it != ' ';
        self.words.chars().filter(is_visible).eq(words.chars().filter(is_visible))
    }

    pub(crate) fn is_reset(&self) -> bool {
        matches!(*self.arrival, Input::Disconnect { .. })
    }

    /// Returns whether `other` could be the response to this request, sent in the responder's current term. An RPC response
    /// names its request. Without RPCs, any message back to the sender qualifies.
    pub(crate) fn may_be_answered_by(&self, other: &Packet) -> bool {
        let Input::Receive { message, answers: None, .. } = &*self.arrival else { return false };
        let is_named =
            matches!(&*other.arrival, Input::Receive { answers: Some(it), .. } if it == message);
        other.to == self.from && !other.is_of_former_term && (is_named || !self.is_call)
    }

    /// Returns whether the receiver accepts this packet. It must be running, and accepts a response only to a pending RPC.
    pub(crate) fn reaches(&self, receiver: &View) -> bool {
        let is_awaited = match &*self.arrival {
            Input::Receive { answers: Some(request), .. } => {
                receiver.calls.iter().any(|call| call.to == self.from && call.message == *request)
            }
            _ => true,
        };
        is_awaited && receiver.role != Role::Stopped
    }

    /// Converts the packet back to the driver's message type. Returns `None` for a connection reset.
    pub(crate) fn sent(&self) -> Option<Sent> {
        let Input::Receive { message, answers, .. } = Input::clone(&self.arrival) else {
            return None;
        };
        let (text, after_writes) = (self.words.to_string(), self.after_writes);
        Some(Sent { to: self.to, message, answers, term: Some(self.term), text, after_writes })
    }
}

#[cfg(test)]
mod tests {
    use raft_driver::Call;

    use super::*;

    /// Returns a message between n1 and n2. If `message` ends with `?`, it is an RPC request.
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
