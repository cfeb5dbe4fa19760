//! The state machine around a state in memory.

use std::io::Read;
use std::sync::{Arc, Mutex, RwLock};

use raft_core::{Bytes, Entry, Index};
use raft_node::{EntryRef, Preparation, Reopen, SnapshotView, StateMachine, StateMachineError};
use raft_node_core::RestoreChanges;
use raft_node_core::apply::failed_entry::announce_entry;
use raft_node_core::threads::lock::Locked as _;

use crate::encoding::{EncodingError, ORDERED, Turn, Workspace};
use crate::memory_view::{Content, Value, View, restore, restore_stored};

/// A panic has poisoned the lock, and the state may show half a command.
pub(crate) const POISONED: &str = "`apply` panicked on a command; the server is stopping";

/// Applies the bytes of a command at an index, strictly or not, and returns those of the answer.
type Apply<S> = dyn Fn(&mut S, Index, &[u8], bool) -> Result<Bytes, EncodingError> + Send;

/// The program's part of the state machine.
pub(crate) struct Rules<S> {
    pub(crate) version: u32,
    pub(crate) apply: Box<Apply<S>>,
    pub(crate) frozen_view: fn(&S) -> Option<S>,
    pub(crate) restored: Box<dyn Fn(&mut S) + Send>,
}

impl<S: Value> Rules<S> {
    /// Returns the state machine that begins with this state, and the state for queries.
    pub(crate) fn begin_with(self, state: S) -> (Box<dyn StateMachine>, Arc<RwLock<S>>) {
        let state = Arc::new(RwLock::new(state));
        let machine = Machine {
            state: state.clone(),
            applied: Index::ZERO,
            rules: self,
            workspace: Arc::default(),
            prepared: Arc::default(),
            changes: None,
        };
        (Box::new(machine), state)
    }
}

struct Machine<S> {
    state: Arc<RwLock<S>>,
    applied: Index,
    rules: Rules<S>,
    workspace: Arc<Workspace>,
    prepared: Arc<Mutex<Prepared>>,
    changes: Option<Arc<RestoreChanges>>,
}

/// What the next snapshot needs, so that commands wait only for the encoding.
#[derive(Default)]
struct Prepared {
    buffer: Vec<u8>,
    turn: Option<Turn>,
}

impl<S: Value> Machine<S> {
    fn view(&self, content: Content<S>, turn: Option<Turn>) -> Box<dyn SnapshotView> {
        Box::new(
            View::new(self.applied, self.rules.version, content)
                .sharing(self.workspace.clone(), turn)
                .reporting_to(self.changes.clone()),
        )
    }

    fn replace(&mut self, index: Index, restored: S) -> Result<(), StateMachineError> {
        let mut state = self.state.write().map_err(|_| POISONED)?;
        *state = restored;
        (self.rules.restored)(&mut state);
        self.applied = index;
        Ok(())
    }
}

impl<S: Value> StateMachine for Machine<S> {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.apply_borrowed(first, &EntryRef::all(entries))
    }

    fn apply_borrowed(
        &mut self,
        _: Index,
        entries: &[EntryRef<'_>],
    ) -> Result<Vec<Bytes>, StateMachineError> {
        let mut state = self.state.write().map_err(|_| POISONED)?;
        let (mut answers, nothing) = (Vec::with_capacity(entries.len()), Bytes::empty());
        for entry in entries {
            announce_entry(self.applied.next());
            answers.push(match entry.command {
                Some(command) => {
                    (self.rules.apply)(&mut state, self.applied.next(), command, entry.is_strict)?
                }
                None => nothing.clone(),
            });
            self.applied = self.applied.next();
        }
        Ok(answers)
    }

    fn report_changes_to(&mut self, changes: Arc<RestoreChanges>) {
        self.changes = Some(changes);
    }

    fn prepare_snapshot(&self) -> Option<Preparation> {
        if self.workspace.expected_length() <= ORDERED
            || (self.rules.frozen_view)(&*self.state.read().ok()?).is_some()
        {
            return None;
        }
        let (workspace, prepared) = (self.workspace.clone(), self.prepared.clone());
        Some(Box::new(move || {
            let turn = workspace.await_turn();
            *prepared.locked() = Prepared { buffer: workspace.prefaulted_buffer(), turn };
        }))
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let Prepared { buffer, turn } = std::mem::take(&mut *self.prepared.locked());
        let state = self.state.read().map_err(|_| POISONED)?;
        let content = match (self.rules.frozen_view)(&state) {
            Some(frozen) => Content::frozen(frozen, Content::encoded),
            None => Content::encoded_in(buffer, &*state, &self.workspace),
        };
        Ok(self.view(content, turn))
    }

    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let state = self.state.read().map_err(|_| POISONED)?;
        let content = match (self.rules.frozen_view)(&state) {
            Some(frozen) => Content::frozen(frozen, Content::digested),
            None => Content::digested(&*state, &self.workspace),
        };
        Ok(self.view(content, None))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        self.replace(index, restore(data, self.rules.version)?)
    }

    fn restore_stored(&mut self, index: Index, open: Reopen<'_>) -> Result<(), StateMachineError> {
        let (state, change) = restore_stored(open, self.rules.version)?;
        if let Some((changes, change)) = self.changes.as_ref().zip(change) {
            changes.note_loaded(index, change.into_reason());
        }
        self.replace(index, state)
    }

    /// Does nothing: a start restores the state from the snapshot and the log.
    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    type Texts = Vec<Arc<str>>;

    /// Returns a machine whose state is `mib` texts of 1 MiB, followed by the text `end`.
    fn machine(mib: usize, end: &str) -> (Box<dyn StateMachine>, Arc<RwLock<Texts>>) {
        let rules = Rules {
            version: 0,
            apply: Box::new(|_, _, _, _| Ok(Bytes::empty())),
            frozen_view: |_| None,
            restored: Box::new(|_| {}),
        };
        let mut state = vec![Arc::from("x".repeat(1 << 20)); mib];
        state.push(end.into());
        rules.begin_with(state)
    }

    fn digest(machine: &dyn StateMachine) -> Vec<u8> {
        let mut digest = Vec::new();
        machine.view_for_digest().unwrap().write_canonical(&mut digest).unwrap();
        digest
    }

    #[test]
    fn the_digest_of_a_large_state_depends_on_its_last_byte_and_not_on_earlier_checks() {
        let [one, other] = ["a", "b"].map(|end| machine(ORDERED >> 20, end).0);
        let first = digest(&*one);
        assert_eq!(digest(&*one), first);
        assert_ne!(digest(&*other), first);
    }

    #[test]
    fn a_prepared_snapshot_of_a_large_state_restores_the_state_at_its_view() {
        let (large, state) = machine(ORDERED >> 20, "before");
        // Only an encoding shows that the state is large.
        drop(large.snapshot().unwrap());
        large.prepare_snapshot().expect("a large state needs preparation")();
        state.write().unwrap().push("after".into());
        let (view, mut file) = (large.snapshot().unwrap(), Vec::new());
        view.write_unverified(&mut file).unwrap();
        let open: Reopen<'_> = &|| Ok(Box::new(Cursor::new(file.clone())));
        view.verify_stored(open).unwrap();
        let (mut empty, restored) = machine(0, "");
        empty.restore_stored(view.index(), open).unwrap();
        assert_eq!(*restored.read().unwrap(), *state.read().unwrap());
    }
}
