//! A server as its driver shows it.

use std::collections::BTreeMap;
use std::fmt::Debug;

pub use raft_view::Role;
use serde::{Deserialize, Deserializer, Serialize};

/// Everything that decides what a server does later, in the paper's words.
///
/// Two servers with the same view must behave the same. What the paper has no name for, such as the votes that a
/// candidate has received or the messages that a leader keeps in flight, belongs into [`more`](View::more).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct View {
    /// The current term.
    pub term: u64,
    /// The candidate that it voted for in that term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voted_for: Option<u64>,
    /// Its role.
    pub role: Role,
    /// The leader that it follows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<u64>,
    /// The last entry that a snapshot replaces; index 0 without a snapshot.
    #[serde(skip_serializing_if = "is_default")]
    pub snapshot: Position,
    /// The members that the snapshot stores. A hunt compares them with the log.
    #[serde(skip_serializing_if = "is_default")]
    pub snapshot_members: SnapshotMembers,
    /// The entries after the snapshot.
    pub log: Vec<Entry>,
    /// The highest index that it knows to be committed.
    pub commit: u64,
    /// The highest index that its state machine has applied.
    pub applied: u64,
    /// The state machine: every command that it has applied, with those in a snapshot that it restored.
    pub commands: Vec<String>,
    /// While it leads, what it knows of the others.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub followers: BTreeMap<u64, Follower>,
    /// Its calls that wait for an answer.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<Call>,
    /// Everything on its stable storage, in any form. Without it, the search restarts the server after every
    /// step to see what is stored, which takes several times as long.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "as_optional_text")]
    pub disk: Option<String>,
    /// Everything else that decides what it does later, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty", deserialize_with = "as_texts")]
    pub more: BTreeMap<String, String>,
}

/// A position in a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Position {
    /// The index of the entry.
    pub index: u64,
    /// The term of the entry.
    pub term: u64,
}

/// An entry of a log: a client's command, a change of the members, or a leader's no-op entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Entry {
    /// The term in which a leader created it.
    pub term: u64,
    /// The command, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The servers that vote from this entry on, if it changes the members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voters: Option<Vec<u64>>,
    /// In a joint configuration, the servers that voted before it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub old_voters: Vec<u64>,
    /// The servers that only receive the log from this entry on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub learners: Vec<u64>,
    /// Whether servers use these members only when they have applied the entry, as in etcd. In the paper they do at
    /// once.
    #[serde(skip_serializing_if = "is_default")]
    pub when_applied: bool,
}

/// What a leader knows of a follower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Follower {
    /// The highest index that is known to be replicated on it.
    #[serde(rename = "match")]
    pub match_index: u64,
    /// The index of the next entry to send.
    #[serde(rename = "next")]
    pub next_index: u64,
}

/// A request that waits for its answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Call {
    /// The server that was called.
    pub to: u64,
    /// The request.
    pub message: String,
}

/// The members that a snapshot stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SnapshotMembers {
    /// The voters, or `None` if the driver does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voters: Option<Vec<u64>>,
    /// In a joint configuration, the servers that voted before it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub old_voters: Vec<u64>,
    /// The servers that only receive the log.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub learners: Vec<u64>,
}

impl View {
    /// Says which voters the snapshot stores. There are old voters only in a joint configuration.
    pub fn set_snapshot_voters(&mut self, voters: &[u64], old_voters: &[u64]) {
        let members = &mut self.snapshot_members;
        (members.voters, members.old_voters) = (Some(voters.to_vec()), old_voters.to_vec());
    }

    /// Adds something else that decides what the server does later.
    ///
    /// Its text must be the same for the same content: sort what comes from a hash map.
    pub fn more(&mut self, name: &str, content: &(impl Debug + ?Sized)) {
        self.more.insert(name.to_owned(), format!("{content:?}"));
    }

    /// Returns the index of the last entry.
    pub fn last_index(&self) -> u64 {
        self.snapshot.index + self.log.len() as u64
    }
}

impl Entry {
    /// Returns a leader's no-op entry.
    pub fn blank(term: u64) -> Entry {
        Entry { term, ..Entry::default() }
    }

    /// Returns an entry with a client's command.
    pub fn command(term: u64, command: impl Into<String>) -> Entry {
        Entry { term, command: Some(command.into()), ..Entry::default() }
    }
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Reads values of any form as texts. The names in JSON objects are sorted, so equal values have equal texts.
pub(super) fn as_texts<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<BTreeMap<String, String>, D::Error> {
    let values = BTreeMap::<String, serde_json::Value>::deserialize(from)?;
    Ok(values.into_iter().map(|(name, value)| (name, text(value))).collect())
}

pub(super) fn as_optional_text<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<String>, D::Error> {
    Ok(Option::deserialize(from)?.map(text))
}

fn text(mut value: serde_json::Value) -> String {
    value.sort_all_objects();
    match value {
        serde_json::Value::String(text) => text,
        value => value.to_string(),
    }
}
