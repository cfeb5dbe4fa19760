//! The messages, and their words in the notation of `docs/notation.md`.

use std::fmt;

use itertools::Itertools;
use raft_driver::Position;
use serde::{Deserialize, Serialize};

use crate::log::{Entry, Snapshot};

#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// The present term of the sender, also in a pre-vote.
    pub(crate) term: u64,
    pub(crate) body: Body,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    AskPreVote { last: Position },
    PreVote { to_term: u64 },
    NoPreVote { to_term: u64 },
    AskVote { last: Position, transfer: bool },
    Vote,
    Append { prev: Position, entries: Vec<Entry>, commit: u64 },
    Ack { index: u64 },
    Refusal { index: u64, hint: Option<Position> },
    Install(Snapshot),
    Installed { index: u64 },
    Busy { last: u64 },
    Probe { read: u64, commit: u64 },
    Probed { read: u64 },
    AskRead { read: u64 },
    ReadAt { read: u64, index: u64 },
    AskLease { at: u64 },
    Lease { at: u64 },
    TimeoutNow,
    TimeoutNowAt { last: Position },
    Stale,
}

impl Body {
    pub(crate) fn is_of_leader(&self) -> bool {
        matches!(
            self,
            Body::Append { .. }
                | Body::Install(_)
                | Body::Probe { .. }
                | Body::ReadAt { .. }
                | Body::AskLease { .. }
                | Body::TimeoutNow
                | Body::TimeoutNowAt { .. }
        )
    }
}

impl fmt::Display for Message {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let term = self.term;
        match &self.body {
            Body::AskPreVote { last } => write!(out, "pre-vote? t{} log {last}", term + 1),
            Body::PreVote { to_term } => write!(out, "pre-vote to t{to_term}, now t{term}"),
            Body::NoPreVote { to_term } => write!(out, "no pre-vote to t{to_term}, now t{term}"),
            Body::AskVote { last, transfer: false } => write!(out, "vote? t{term} log {last}"),
            Body::AskVote { last, .. } => write!(out, "vote? t{term} log {last} transfer"),
            Body::Vote => write!(out, "vote t{term}"),
            Body::Append { prev, entries, commit } => {
                let entries = entries.iter().map(raft_driver::Entry::from).join(" ");
                write!(out, "append t{term} {prev}+[{entries}] c{commit}")
            }
            Body::Ack { index } => write!(out, "ack {index} t{term}"),
            Body::Refusal { index, hint: None } => write!(out, "no {index} t{term}"),
            Body::Refusal { index, hint: Some(hint) } => {
                write!(out, "no {index}, try after {hint} t{term}")
            }
            Body::Install(snapshot) => write!(out, "snapshot t{term} {}", snapshot.last),
            Body::Installed { index } => write!(out, "has snapshot {index} t{term}"),
            Body::Busy { last } => write!(out, "busy with a snapshot, has {last} t{term}"),
            Body::Probe { read, commit } => write!(out, "read? {read} t{term} c{commit}"),
            Body::Probed { read } => write!(out, "read {read} t{term}"),
            Body::AskRead { read } => write!(out, "index for read {read}? t{term}"),
            Body::ReadAt { read, index } => write!(out, "index {index} for read {read} t{term}"),
            Body::AskLease { at } => write!(out, "lease? from {at} ms t{term}"),
            Body::Lease { at } => write!(out, "lease from {at} ms t{term}"),
            Body::TimeoutNow => write!(out, "timeout now t{term}"),
            Body::TimeoutNowAt { last } => write!(out, "timeout now t{term} log {last}"),
            Body::Stale => write!(out, "stale, now t{term}"),
        }
    }
}
