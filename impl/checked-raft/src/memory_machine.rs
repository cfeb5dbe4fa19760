//! The state machine around a state in memory.

use std::io::Read;
use std::sync::{Arc, RwLock};

use raft_core::{Bytes, Entry, Index};
use raft_node::{EntryRef, Reopen, SnapshotView, StateMachine, StateMachineError, announce_entry};

use crate::encoding::EncodingError;
use crate::memory_view::{Content, Value, View, restore, restore_stored};

/// A panic has poisoned the lock, and the state may show half a command.
pub(crate) const POISONED: &str = "`apply` panicked on a command; the server is stopping";

/// Applies the bytes of a command at an index, and returns those of the answer.
type Apply<S> = dyn Fn(&mut S, Index, &[u8]) -> Result<Bytes, EncodingError> + Send;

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
        (Box::new(Machine { state: state.clone(), applied: Index::ZERO, rules: self }), state)
    }
}

struct Machine<S> {
    state: Arc<RwLock<S>>,
    applied: Index,
    rules: Rules<S>,
}

impl<S: Value> Machine<S> {
    /// Returns a view. Commands wait for `capture`, unless the state has a frozen view.
    fn view(
        &self,
        capture: fn(&S) -> Content<S>,
    ) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let state = self.state.read().map_err(|_| POISONED)?;
        let content = (self.rules.frozen_view)(&state)
            .map_or_else(|| capture(&state), |it| Content::frozen(it, capture));
        Ok(Box::new(View::new(self.applied, self.rules.version, content)))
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
                Some(command) => (self.rules.apply)(&mut state, self.applied.next(), command)?,
                None => nothing.clone(),
            });
            self.applied = self.applied.next();
        }
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.view(Content::encoded)
    }

    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.view(Content::digested)
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        self.replace(index, restore(data, self.rules.version)?)
    }

    fn restore_stored(&mut self, index: Index, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.replace(index, restore_stored(open, self.rules.version)?)
    }

    /// Does nothing: a start restores the state from the snapshot and the log.
    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}
