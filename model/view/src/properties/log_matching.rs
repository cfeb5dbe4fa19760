//! **Log Matching** (paper, Figure 3 and section 5.3): if two logs contain an entry with the same
//! index and term, then the logs are identical in all entries up through the given index.
//!
//! Exactly: for two servers and the highest index at which their logs (snapshots unfolded) have
//! entries of the same term, all entries up to there are equal, commands included if both servers keep them.
//!
//! Witness: a follower removed conflicting entries.

use raft_core::TermAt;

use crate::view::View;

/// Returns whether two logs have entries of the same term at an index, and differ at or before it.
pub fn broken(a: &View<'_>, b: &View<'_>) -> bool {
    let base = a.log.base.index.max(b.log.base.index);
    let poorer = if a.log.lacks_commands { &a.log } else { &b.log };
    let (a, b) = (a.log.after(base), b.log.after(base));
    let agreeing = a.iter().zip(b).rposition(|(a, b)| a.term == b.term);
    agreeing.is_some_and(|last| a[..=last].iter().zip(b).any(|(a, b)| !poorer.agree(a, b)))
}

/// Returns whether a server that does not lead lost entries from its log, other than to a snapshot.
pub fn witnessed(before: &View<'_>, after: &View<'_>) -> bool {
    after.leads().is_none()
        && after.log.base.index == before.log.base.index
        && before
            .log
            .indexed()
            .any(|(index, entry)| after.log.term_at(index) != TermAt::Present(entry.term))
}
