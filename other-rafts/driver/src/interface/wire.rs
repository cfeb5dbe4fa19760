//! The lines that a driver writes to a pipe. `docs/driver-protocol.md` describes them.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use raft_view::properties::Property;
use serde::{Deserialize, Deserializer, Serialize};

use crate::interface::driver::Answer;
use crate::interface::host::{HostOutput, Offers};
use crate::interface::output::{Broken, Output, ReadAnswer, Sent};
use crate::interface::view::{
    Call, Entry, Follower, Position, Role, View, as_optional_text, as_texts, is_default,
};

/// The version of the protocol.
pub(crate) const VERSION: u64 = 1;

/// The first line of a driver.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Greeting {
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
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "view")]
    view: Option<Box<View>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    sent: Vec<Sent>,
    writes: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reads: Vec<ReadAnswer>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    refused_reads: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "broken")]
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
                let (view, panic) = (Some(view), None);
                AnswerLine { view, sent, writes, reads, refused_reads, broken, panic, host }
            }
            Answer::Panicked(text) => AnswerLine { panic: Some(text), ..AnswerLine::default() },
        }
    }

    /// Returns the answer; none if the line has neither a view nor a panic.
    pub(crate) fn answer(self) -> Option<Answer> {
        let AnswerLine { view, sent, writes, reads, refused_reads, broken, panic, .. } = self;
        let output = Output { sent, writes, reads, refused_reads, broken };
        panic.map(Answer::Panicked).or_else(|| Some(Answer::Done(output, view?)))
    }
}

/// A [`View`] as a driver writes it: its snapshot may name members.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "struct View")]
struct WrittenView {
    term: u64,
    voted_for: Option<u64>,
    role: Role,
    leader: Option<u64>,
    snapshot: WrittenSnapshot,
    log: Vec<Entry>,
    commit: u64,
    applied: u64,
    commands: Vec<String>,
    followers: BTreeMap<u64, Follower>,
    calls: Vec<Call>,
    #[serde(deserialize_with = "as_optional_text")]
    disk: Option<String>,
    #[serde(deserialize_with = "as_texts")]
    more: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, expecting = "struct Position")]
struct WrittenSnapshot {
    index: u64,
    term: u64,
    voters: Option<Vec<u64>>,
    #[serde(default)]
    old_voters: Vec<u64>,
    #[serde(default)]
    learners: Vec<u64>,
}

fn view<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Box<View>>, D::Error> {
    let Some(written) = Option::<WrittenView>::deserialize(from)? else { return Ok(None) };
    let WrittenSnapshot { index, term, voters, old_voters, learners } = written.snapshot;
    let mut view = Box::new(View {
        term: written.term,
        voted_for: written.voted_for,
        role: written.role,
        leader: written.leader,
        snapshot: Position { index, term },
        log: written.log,
        commit: written.commit,
        applied: written.applied,
        commands: written.commands,
        followers: written.followers,
        calls: written.calls,
        disk: written.disk,
        more: written.more,
    });
    if let Some(voters) = voters {
        view.set_snapshot_voters(&voters, &old_voters);
    }
    if !learners.is_empty() {
        view.more("learners of the snapshot", &learners);
    }
    Ok(Some(view))
}

/// A [`Broken`] as a driver writes it: of a property, or of a check of its own.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "struct Broken")]
struct WrittenBroken {
    property: Option<Property>,
    check: Option<String>,
    text: String,
}

fn broken<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Broken>, D::Error> {
    let Some(written) = Option::<WrittenBroken>::deserialize(from)? else { return Ok(None) };
    match (written.property, written.check) {
        (Some(property), None) => Ok(Some(Broken { property, text: written.text })),
        (None, Some(name)) => Ok(Some(Broken::of_check(&name, &written.text))),
        _ => Err(serde::de::Error::custom("expected either `property` or `check`")),
    }
}
