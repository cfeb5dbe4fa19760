//! The lines that a driver writes to a pipe. `docs/driver-protocol.md` describes them.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use crate::interface::driver::Answer;
use crate::interface::host::{HostOutput, Offers};
use crate::interface::output::{Broken, Output, ReadAnswer, Sent};
use crate::interface::view::{
    Call, Entry, Follower, Position, Role, SnapshotMembers, View, as_optional_text, as_texts,
    is_default,
};

/// The version of the protocol.
pub(crate) const VERSION: u64 = 1;

/// The first line of a driver.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Handshake {
    pub(crate) protocol: u64,
    pub(crate) name: String,
    pub(crate) limits: Vec<String>,
    /// Whether the end of the process during a request is a panic of the server.
    pub(crate) exit_is_panic: bool,
    /// The number of servers after which the process is replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) most_starts: Option<NonZeroU64>,
    /// Whether the Raft needs connections that keep the order of messages.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) ordered: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) host: Offers,
}

/// Every other line. It repeats the fields of [`Output`], because serde would copy all that it flattens.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AnswerLine {
    #[serde(skip_serializing_if = "Option::is_none")]
    view: Option<WrittenView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    sent: Vec<Sent>,
    writes: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reads: Vec<ReadAnswer>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    refused_reads: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    broken: Option<Broken>,
    #[serde(skip_serializing_if = "Option::is_none")]
    panic: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) host: HostOutput,
}

impl AnswerLine {
    pub(crate) fn new(answer: Answer, host: HostOutput) -> AnswerLine {
        match answer {
            Answer::Done(Output { sent, writes, reads, refused_reads, broken }, view) => {
                let (view, panic) = (Some(WrittenView::from(*view)), None);
                AnswerLine { view, sent, writes, reads, refused_reads, broken, panic, host }
            }
            Answer::Panicked(text) => AnswerLine { panic: Some(text), ..AnswerLine::default() },
        }
    }

    /// Returns the answer; none if the line has neither a view nor a panic.
    pub(crate) fn answer(self) -> Option<Answer> {
        let AnswerLine { view, sent, writes, reads, refused_reads, broken, panic, .. } = self;
        let output = Output { sent, writes, reads, refused_reads, broken };
        panic.map(Answer::Panicked).or_else(|| Some(Answer::Done(output, Box::new(view?.into()))))
    }
}

/// A [`View`] in protocol 1, in which the members of the snapshot stand beside its position.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "struct View")]
struct WrittenView {
    term: u64,
    #[serde(skip_serializing_if = "is_default")]
    voted_for: Option<u64>,
    role: Role,
    #[serde(skip_serializing_if = "is_default")]
    leader: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    snapshot: WrittenSnapshot,
    log: Vec<Entry>,
    commit: u64,
    applied: u64,
    commands: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    followers: BTreeMap<u64, Follower>,
    #[serde(skip_serializing_if = "is_default")]
    calls: Vec<Call>,
    #[serde(skip_serializing_if = "is_default", deserialize_with = "as_optional_text")]
    disk: Option<String>,
    #[serde(skip_serializing_if = "is_default", deserialize_with = "as_texts")]
    more: BTreeMap<String, String>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "struct Position")]
struct WrittenSnapshot {
    index: u64,
    term: u64,
    #[serde(skip_serializing_if = "is_default")]
    voters: Option<Vec<u64>>,
    #[serde(default, skip_serializing_if = "is_default")]
    old_voters: Vec<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    learners: Vec<u64>,
}

impl From<WrittenView> for View {
    fn from(it: WrittenView) -> View {
        let WrittenSnapshot { index, term, voters, old_voters, learners } = it.snapshot;
        View {
            snapshot: Position { index, term },
            snapshot_members: SnapshotMembers { voters, old_voters, learners },
            term: it.term,
            voted_for: it.voted_for,
            role: it.role,
            leader: it.leader,
            log: it.log,
            commit: it.commit,
            applied: it.applied,
            commands: it.commands,
            followers: it.followers,
            calls: it.calls,
            disk: it.disk,
            more: it.more,
        }
    }
}

impl From<View> for WrittenView {
    fn from(it: View) -> WrittenView {
        let (Position { index, term }, SnapshotMembers { voters, old_voters, learners }) =
            (it.snapshot, it.snapshot_members);
        WrittenView {
            snapshot: WrittenSnapshot { index, term, voters, old_voters, learners },
            term: it.term,
            voted_for: it.voted_for,
            role: it.role,
            leader: it.leader,
            log: it.log,
            commit: it.commit,
            applied: it.applied,
            commands: it.commands,
            followers: it.followers,
            calls: it.calls,
            disk: it.disk,
            more: it.more,
        }
    }
}
