//! Whole logs: all entries from index 1 on, also those that a snapshot has replaced.

use std::sync::Arc;

use raft_core::{Entry, Index, LogPosition, Membership, Term};

/// Returns the log up to an index, or all of it if it is shorter.
#[inline]
pub fn up_to(log: &[Entry], index: Index) -> &[Entry] {
    &log[..usize::try_from(index.0).map_or(log.len(), |count| count.min(log.len()))]
}

/// Returns the term and the index of the last entry; both are 0 for an empty log.
#[inline]
pub fn last(log: &[Entry]) -> LogPosition {
    LogPosition { term: log.last().map_or(Term(0), |it| it.term), index: Index(log.len() as u64) }
}

/// Returns the longest common prefix.
#[inline]
pub fn common<'l>(log: &'l [Entry], other: &[Entry]) -> &'l [Entry] {
    &log[..log.iter().zip(other).take_while(|(own, other)| own == other).count()]
}

/// Returns the configurations in a log, oldest first.
#[inline]
pub fn configurations(log: &[Entry]) -> impl DoubleEndedIterator<Item = &Arc<Membership>> {
    log.iter().filter_map(|entry| match &entry.payload {
        raft_core::Payload::Membership(members) => Some(members),
        _ => None,
    })
}
