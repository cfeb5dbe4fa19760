//! One step of one server, and what can be read from it without the rest of the cluster.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{LogPosition, NodeId};
use raft_driver::{Input, Property, View};

use crate::breach::Breach;
use crate::target::packet::Packet;
use crate::target::path::Path;
use crate::target::response::Reaction;

/// An input that a server has taken.
#[derive(Clone, Copy)]
pub(crate) struct Taken<'t> {
    pub(crate) server: u64,
    pub(crate) input: &'t Arc<Input>,
    pub(crate) packet: Option<&'t Packet>,
    /// The path that ends with it.
    pub(crate) path: &'t Path,
    pub(crate) crash_after: Option<u64>,
    /// If an operation fails in it: what the server would have done otherwise.
    pub(crate) meant: Option<&'t Reaction>,
}

impl<'t> Taken<'t> {
    /// Returns an input without a message or a mishap.
    pub(crate) fn new(input: &'t Arc<Input>, path: &'t Path) -> Taken<'t> {
        Taken { server: path.server, input, packet: None, path, crash_after: None, meant: None }
    }

    /// Returns the candidate that gets the vote of a server in a step from which these messages have left, and the end of
    /// that candidate's log.
    pub(crate) fn vote(
        &self,
        before: &View,
        reaction: &Reaction,
        left: &[&Arc<Packet>],
    ) -> Option<(NodeId, LogPosition)> {
        // After an error, the view may have a vote that was refused. It counts if the answer is the same as without.
        let (Reaction::Done { view, sent, .. }, Reaction::Done { view: after, .. }) =
            (self.meant.unwrap_or(reaction), reaction)
        else {
            return None;
        };
        let request = self.packet?;
        let is_new = (before.term, before.voted_for) != (view.term, view.voted_for);
        let is_asked = (request.term, Some(request.from), request.to, after.term)
            == (view.term, view.voted_for, self.server, view.term);
        // Nothing says which of several messages to the candidate is the vote. So all of them have to leave.
        let mut answers = sent.iter().filter(|it| request.may_be_answered_by(it)).peekable();
        let has_left = |answer: &Arc<Packet>| match self.crash_after {
            Some(writes) => answer.after_writes <= writes,
            None => left.iter().any(|it| (it.to, &it.arrival) == (answer.to, &answer.arrival)),
        };
        let is_granted = is_new && is_asked && answers.peek().is_some() && answers.all(has_left);
        is_granted.then_some((NodeId(request.from), request.candidate?))
    }
}

pub(crate) fn is_restart(input: &Input) -> bool {
    matches!(input, Input::Restart { .. })
}

/// Returns the breach of a panic. Its variety is the line of its text that says most, without the numbers of this run.
pub(crate) fn panic(server: u64, text: &str) -> Breach {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let line = if text.starts_with("Traceback") { lines.next_back() } else { lines.next() };
    let words = line.unwrap_or_default().split_whitespace();
    let mut words = words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    let variety: String = words.join(" ").chars().take(60).collect();
    let variety = raft_support::printable::printable_line(variety.trim_end());
    Breach::new(Property::NobodyHalts, format!("n{server} panics: {text}")).by(&variety)
}
