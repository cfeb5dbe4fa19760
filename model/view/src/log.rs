//! A log as an observer sees it.

use std::borrow::Cow;
use std::sync::Arc;

use raft_core::{Entry, Index, Log, LogPosition, Membership, Payload, TermAt};

/// The entries of a log, and the end of the snapshot before them. It borrows the entries where it can.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogView<'s> {
    /// The last entry that a snapshot replaces; index 0 without a snapshot.
    pub base: LogPosition,
    /// The entries after the base.
    pub entries: Cow<'s, [Entry]>,
    /// Whether it is the log of a server that [keeps no commands](raft_core::Variant::keeps_commands).
    pub lacks_commands: bool,
}

impl<'s> LogView<'s> {
    /// Returns the log that has these entries after a snapshot.
    pub fn new(base: LogPosition, entries: impl Into<Cow<'s, [Entry]>>) -> LogView<'s> {
        LogView { base, entries: entries.into(), lacks_commands: false }
    }

    /// Returns the log that has these entries from index 1 on.
    pub fn whole(entries: impl Into<Cow<'s, [Entry]>>) -> LogView<'s> {
        LogView::new(LogPosition::default(), entries)
    }

    /// Returns the position of the last entry, or the base if there is none.
    pub fn last(&self) -> LogPosition {
        let term = self.entries.last().map_or(self.base.term, |entry| entry.term);
        LogPosition { term, index: self.base.index.plus(self.entries.len()) }
    }

    /// Returns the entries with their indexes.
    pub fn indexed(&self) -> impl Iterator<Item = (Index, &Entry)> {
        (1..).map(|offset| self.base.index.plus(offset)).zip(&*self.entries)
    }

    /// Returns the entries after an index, as far as no snapshot has replaced them.
    pub fn after(&self, index: Index) -> &[Entry] {
        &self.entries[self.count_up_to(index)..]
    }

    /// Returns the entry at an index; none if a snapshot has replaced it, or if the log ends before it.
    pub fn entry(&self, index: Index) -> Option<&Entry> {
        self.after(index.prev()).first().filter(|_| index > self.base.index)
    }

    /// Returns the term of the entry at an index. The term of the base is known.
    pub fn term_at(&self, index: Index) -> TermAt {
        match self.entry(index) {
            Some(entry) => TermAt::Present(entry.term),
            None if index == self.base.index => TermAt::Present(self.base.term),
            None if index < self.base.index => TermAt::Compacted,
            None => TermAt::Beyond,
        }
    }

    /// Returns whether the log has an entry of that term at that index. A snapshot beyond the index counts.
    pub fn holds(&self, position: LogPosition) -> bool {
        match self.term_at(position.index) {
            TermAt::Compacted => true,
            TermAt::Present(term) => term == position.term,
            TermAt::Beyond => false,
        }
    }

    /// Returns whether the log has as much of this entry at an index as it keeps. Of a replaced entry, at most the term is
    /// compared.
    pub fn has(&self, index: Index, entry: &Entry) -> bool {
        let position = LogPosition { term: entry.term, index };
        self.entry(index).map_or_else(|| self.holds(position), |found| self.agree(found, entry))
    }

    /// Returns whether the log has this entry at an index, with its command if it has one.
    pub fn has_whole(&self, index: Index, entry: &Entry) -> bool {
        if self.lacks_commands && matches!(entry.payload, Payload::Command(_)) {
            return self.entry(index) == Some(entry);
        }
        self.has(index, entry)
    }

    /// Returns whether two entries are the same in all that this log keeps.
    pub(crate) fn agree(&self, a: &Entry, b: &Entry) -> bool {
        a == b || self.lacks_commands && (a.term, a.membership()) == (b.term, b.membership())
    }

    /// Returns the latest configuration among the entries up to an index.
    pub fn membership_at(&self, index: Index) -> Option<&Arc<Membership>> {
        self.entries[..self.count_up_to(index)].iter().rev().find_map(Entry::membership)
    }

    fn count_up_to(&self, index: Index) -> usize {
        usize::try_from(index.since(self.base.index)).unwrap_or(usize::MAX).min(self.entries.len())
    }
}

impl<'s> From<&'s Log> for LogView<'s> {
    fn from(log: &'s Log) -> LogView<'s> {
        LogView::new(log.base(), log.entries())
    }
}
