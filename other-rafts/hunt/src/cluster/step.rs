//! A single step of a server, and helpers that classify it as a vote, a restart or a panic.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_core::{LogPosition, NodeId};
use raft_driver::{Input, Property, View};

use crate::breach::Breach;
use crate::fuzz_target::{Packet, Path, Response};

/// An input that a server has handled.
#[derive(Clone, Copy)]
pub(crate) struct Taken<'t> {
    pub(crate) server: u64,
    pub(crate) input: &'t Arc<Input>,
    pub(crate) packet: Option<&'t Packet>,
    /// The server's input history, including this input.
    pub(crate) path: &'t Path,
    pub(crate) crash_after: Option<u64>,
    /// If an I/O error was injected: the response that the server gives without it.
    pub(crate) intended: Option<&'t Response>,
}

impl<'t> Taken<'t> {
    pub(crate) fn new(input: &'t Arc<Input>, path: &'t Path) -> Taken<'t> {
        Taken { server: path.server, input, packet: None, path, crash_after: None, intended: None }
    }

    /// If this step grants a vote, returns the candidate and its last log position. `emitted` holds the messages actually sent.
    pub(crate) fn vote(
        &self,
        before: &View,
        response: &Response,
        emitted: &[&Arc<Packet>],
    ) -> Option<(NodeId, LogPosition)> {
        // After an I/O error, the view may show a denied vote. Count it only if the error left the replies unchanged.
        let (Response::Done { view, sent, .. }, Response::Done { view: after, .. }) =
            (self.intended.unwrap_or(response), response)
        else {
            return None;
        };
        let request = self.packet?;
        let is_new = (before.term, before.voted_for) != (view.term, view.voted_for);
        let is_asked = (request.term, Some(request.from), request.to, after.term)
            == (view.term, view.voted_for, self.server, view.term);
        // Messages are opaque, so any reply to the candidate may carry the vote. Count it only if all replies were sent.
        let mut answers = sent.iter().filter(|it| request.may_be_answered_by(it)).peekable();
        let was_sent = |answer: &Arc<Packet>| match self.crash_after {
            Some(writes) => answer.after_writes <= writes,
            None => emitted.iter().any(|it| (it.to, &it.arrival) == (answer.to, &answer.arrival)),
        };
        let is_granted = is_new && is_asked && answers.peek().is_some() && answers.all(was_sent);
        is_granted.then_some((NodeId(request.from), request.candidate?))
    }
}

pub(crate) fn is_restart(input: &Input) -> bool {
    matches!(input, Input::Restart { .. })
}

/// Converts a panic to a violation. Its `variety` omits words with digits, so panics that differ only in numbers are merged.
pub(crate) fn panic(server: u64, text: &str) -> Breach {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let line = if text.starts_with("Traceback") { lines.next_back() } else { lines.next() };
    let words = line.unwrap_or_default().split_whitespace();
    let mut words = words.filter(|word| !word.contains(|it: char| it.is_ascii_digit()));
    let variety: String = words.join(" ").chars().take(60).collect();
    let variety = raft_support::printable::printable_line(variety.trim_end());
    Breach::new(Property::NobodyHalts, format!("n{server} panics: {text}")).by(&variety)
}
