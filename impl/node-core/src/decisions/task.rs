//! The work that the state machine is given, and its result.

use raft_core::{Bytes, Entry, Index, Snapshot};

/// A task for the state machine. Tasks must be run in the order in which they are taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Task {
    /// Apply committed entries.
    Apply {
        /// The index of the first.
        first: Index,
        /// The entries.
        entries: Vec<Entry>,
    },
    /// Restore the state from a snapshot.
    Restore(Snapshot),
}

/// The maximum number of entries in one task that was joined from several.
pub(crate) const ENTRIES_AT_ONCE: usize = 1024;

/// The result of a completed task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    /// The last index that the state machine reflects.
    pub index: Index,
    /// The answers to the applied entries, the last of which has this index. Empty after a restore.
    pub answers: Vec<Bytes>,
}

/// Appends the entries of `later` to `earlier`, if both tasks apply entries and the result is not
/// too long. Otherwise returns `later`.
pub fn join(earlier: &mut Task, mut later: Task) -> Option<Task> {
    if let Task::Apply { entries, .. } = earlier
        && let Task::Apply { entries: more, .. } = &mut later
        && entries.len() + more.len() <= ENTRIES_AT_ONCE
    {
        entries.append(more);
        return None;
    }
    Some(later)
}
