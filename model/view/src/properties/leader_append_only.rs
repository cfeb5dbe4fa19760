//! **Leader Append-Only** (paper, Figure 3 and section 5.3): a leader never overwrites or deletes
//! entries in its log; it only appends new ones.
//!
//! Exactly: if a server leads the same term before and after a step, the step leaves every entry
//! that the log still holds unchanged, and does not shorten the log. Compaction is not shortening.
//!
//! Witness: a leader appended a command to a log with entries of an older term.

use crate::view::View;

/// Returns whether a leader changed or removed entries of its log.
pub fn broken(before: &View<'_>, after: &View<'_>) -> bool {
    after.still_leads(before)
        && (after.log.last().index < before.log.last().index
            || before.log.indexed().any(|(index, entry)| !after.log.has(index, entry)))
}

/// Returns whether a leader that got a command appended it to a log with entries of earlier leaders.
pub fn witnessed(before: &View<'_>, after: &View<'_>) -> bool {
    after.still_leads(before)
        && before.log.entries.first().is_some_and(|entry| entry.term < before.term)
        && after.log.last().index > before.log.last().index
}
