//! **State Machine Safety** (paper, Figure 3 and section 5.4.3): if a server has applied a log
//! entry at a given index to its state machine, no other server will ever apply a different log
//! entry for the same index.
//!
//! Exactly: over the whole run, before and after restarts, all applications at one index (those in
//! restored snapshots included) are of the same entry. If a leader has committed an entry there,
//! which is a promise to apply it, it is that entry. The [history](crate::history)
//! compares them. And within the life of one process, a state machine applies in order, without gap
//! or repetition, from the index at which it was started or restored. The server model checks this
//! when it applies.
//!
//! Witness: every server with a state machine has applied an entry. A no-op entry counts, because it is compared like any other.

/// Returns whether every server has applied an entry, given how many each has applied.
pub fn witnessed(entries_applied: impl IntoIterator<Item = usize>) -> bool {
    entries_applied.into_iter().all(|entries| entries > 0)
}
