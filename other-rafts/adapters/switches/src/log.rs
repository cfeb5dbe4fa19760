//! The log, its entries, and the snapshot that replaces its beginning.

use std::collections::BTreeSet;

use raft_driver::Position;
use serde::{Deserialize, Serialize};

pub(crate) type Servers = BTreeSet<u64>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Members {
    pub(crate) voters: Servers,
    /// Empty outside of joint consensus.
    pub(crate) old_voters: Servers,
    pub(crate) learners: Servers,
}

impl Members {
    pub(crate) fn is_joint(&self) -> bool {
        !self.old_voters.is_empty()
    }

    pub(crate) fn all_voters(&self) -> Servers {
        &self.voters | &self.old_voters
    }

    pub(crate) fn all(&self) -> Servers {
        &self.all_voters() | &self.learners
    }

    pub(crate) fn is_quorum(&self, servers: &Servers) -> bool {
        let is_majority = |of: &Servers| 2 * of.intersection(servers).count() > of.len();
        is_majority(&self.voters) && (!self.is_joint() || is_majority(&self.old_voters))
    }
}

/// Members, and the index of the entry that brought them; 0 for the founders.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Config {
    pub(crate) index: u64,
    pub(crate) members: Members,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Payload {
    Blank,
    Command(String),
    Change(Members),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) payload: Payload,
}

impl From<&Entry> for raft_driver::Entry {
    fn from(entry: &Entry) -> Self {
        let list = |servers: &Servers| servers.iter().copied().collect();
        match &entry.payload {
            Payload::Blank => Self::blank(entry.term),
            Payload::Command(command) => Self::command(entry.term, command),
            Payload::Change(members) => Self {
                voters: Some(list(&members.voters)),
                old_voters: list(&members.old_voters),
                learners: list(&members.learners),
                ..Self::blank(entry.term)
            },
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) last: Position,
    pub(crate) config: Config,
    pub(crate) commands: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(crate) struct Log {
    /// The position before the first entry.
    pub(crate) base: Position,
    pub(crate) entries: Vec<Entry>,
}

impl Log {
    pub(crate) fn last(&self) -> Position {
        let term = self.entries.last().map_or(self.base.term, |entry| entry.term);
        Position { index: self.base.index + self.entries.len() as u64, term }
    }

    /// Returns the entries after an index, as far as the log has them.
    pub(crate) fn after(&self, index: u64) -> &[Entry] {
        &self.entries[self.count_up_to(index)..]
    }

    pub(crate) fn entry(&self, index: u64) -> Option<&Entry> {
        (index > self.base.index).then(|| self.after(index - 1).first())?
    }

    /// Returns `None` before the base and after the end.
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        let at_base = (index == self.base.index).then_some(self.base.term);
        at_base.or_else(|| self.entry(index).map(|entry| entry.term))
    }

    pub(crate) fn position(&self, index: u64) -> Position {
        Position { index, term: self.term_at(index).unwrap_or(0) }
    }

    pub(crate) fn contains(&self, position: Position) -> bool {
        self.term_at(position.index) == Some(position.term)
    }

    /// Returns the index up to which another log is the same; 0 if the snapshots hide that.
    pub(crate) fn agreement(&self, other: &Log) -> u64 {
        let mut indexes = (self.base.index..=self.last().index).rev();
        indexes.find(|index| other.contains(self.position(*index))).unwrap_or(0)
    }

    /// Returns the last change of the members up to an index.
    pub(crate) fn config_at(&self, index: u64) -> Option<Config> {
        (self.base.index + 1..=index).rev().find_map(|index| match &self.entry(index)?.payload {
            Payload::Change(members) => Some(Config { index, members: members.clone() }),
            _ => None,
        })
    }

    pub(crate) fn truncate_after(&mut self, index: u64) {
        self.entries.truncate(self.count_up_to(index));
    }

    /// Makes the log begin after a position. If it conflicts there, so do its later entries (paper, Figure 13).
    pub(crate) fn begin_after(&mut self, base: Position) {
        let kept = if self.contains(base) { self.after(base.index) } else { &[] };
        *self = Log { base, entries: kept.to_vec() };
    }

    fn count_up_to(&self, index: u64) -> usize {
        let count = usize::try_from(index.saturating_sub(self.base.index));
        count.unwrap_or(usize::MAX).min(self.entries.len())
    }
}
