//! What a state machine tells its node about values that a restore changes, such as a text that `Deserialize` trims.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use raft_core::Index;

/// Shared by a state machine, its views, its queries and the node.
///
/// A snapshot with such a value is stored, because without snapshots the log fills up and the cluster stops. But a server
/// that has loaded it may differ from the others. So its state is *unconfirmed* until a consistency check finds it equal.
#[derive(Debug, Default)]
pub struct RestoreChanges {
    /// Whether a state that may differ is used all the same.
    is_tolerated: bool,
    changes: RwLock<Changes>,
}

#[derive(Debug, Default)]
struct Changes {
    /// What a restore of the latest stored snapshot would change.
    stored: Option<String>,
    /// The index of the snapshot that has made the state unconfirmed, and what has changed.
    loaded: Option<(Index, String)>,
}

impl RestoreChanges {
    /// Creates the record of a server that starts.
    pub fn new(is_tolerated: bool) -> RestoreChanges {
        RestoreChanges { is_tolerated, changes: RwLock::default() }
    }

    fn read(&self) -> RwLockReadGuard<'_, Changes> {
        self.changes.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Changes> {
        self.changes.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes what a restore of the snapshot that is being stored would change, if anything.
    pub fn note_stored(&self, change: Option<String>) {
        if let Some(change) = &change {
            tracing::warn!(change, "a restore would change the snapshot that is being stored");
        }
        self.write().stored = change;
    }

    /// Notes that the snapshot at an index was read as another state. Call it before that state can be queried.
    pub fn note_loaded(&self, index: Index, change: String) {
        tracing::warn!(change, %index, "a snapshot was read as another state than the one that was stored");
        self.write().loaded = (!self.is_tolerated).then_some((index, change));
    }

    /// Returns whether nothing may be answered from the state.
    pub fn is_unconfirmed(&self) -> bool {
        self.read().loaded.is_some()
    }

    /// Notes that the state at an index was found equal to that of a majority.
    pub(crate) fn confirm(&self, index: Index) {
        if self.write().loaded.take_if(|(loaded, _)| *loaded <= index).is_some() {
            tracing::info!(%index, "a consistency check has confirmed the state that was loaded");
        }
    }

    /// Returns the change that needs an operator.
    pub(crate) fn latest(&self) -> Option<String> {
        let changes = self.read();
        changes.loaded.as_ref().map(|(_, change)| change).or(changes.stored.as_ref()).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_check_at_or_after_the_loaded_snapshot_confirms_it() {
        let changes = RestoreChanges::default();
        changes.note_loaded(Index(7), "at `note`".to_owned());
        let is_unconfirmed_after = |index| {
            changes.confirm(Index(index));
            changes.is_unconfirmed()
        };
        assert_eq!([6, 7].map(is_unconfirmed_after), [true, false]);
    }
}
