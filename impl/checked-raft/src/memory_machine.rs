//! The state machine around a state in memory. Its snapshot is the version in 4 bytes, and the encoded state.

use std::io::{Read, Write};
use std::sync::{Arc, RwLock};

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node::{Order, SnapshotView, StateMachine, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{EncodedState, EncodingError, decode_state};

/// A panic has poisoned the lock, and the state may show half a command.
pub(crate) const POISONED: &str = "a command has panicked, and the server stops";

pub(crate) trait Value: Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<S: Serialize + DeserializeOwned + Send + Sync + 'static> Value for S {}

/// Applies the bytes of a command at an index, and returns those of the answer.
type Apply<S> = dyn Fn(&mut S, Index, &[u8]) -> Result<Bytes, EncodingError> + Send;

/// The program's part of the state machine.
pub(crate) struct Rules<S> {
    pub(crate) version: u32,
    pub(crate) apply: Box<Apply<S>>,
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

impl<S: Value> StateMachine for Machine<S> {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, _: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let mut state = self.state.write().map_err(|_| POISONED)?;
        let (mut answers, nothing) = (Vec::with_capacity(entries.len()), Bytes::empty());
        for entry in entries {
            answers.push(match &entry.payload {
                Payload::Command(command) => {
                    (self.rules.apply)(&mut state, self.applied.next(), command.as_slice())?
                }
                _ => nothing.clone(),
            });
            self.applied = self.applied.next();
        }
        Ok(answers)
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        let state = self.state.read().map_err(|_| POISONED)?;
        // A state without bytes is an alarm, and no reason to stop.
        Ok(Box::new(View {
            index: self.applied,
            version: self.rules.version,
            encoded: EncodedState::of(&*state),
        }))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let (mut version, mut bytes) = ([0; 4], Vec::new());
        data.read_exact(&mut version)?;
        let (version, own) = (u32::from_le_bytes(version), self.rules.version);
        if version > own {
            let why = format!(
                "the snapshot has version {version}, and this program {own}; upgrade this server"
            );
            return Err(why.into());
        }
        data.read_to_end(&mut bytes)?;
        let restored = decode_state(&bytes)?;
        let mut state = self.state.write().map_err(|_| POISONED)?;
        *state = restored;
        (self.rules.restored)(&mut state);
        self.applied = index;
        Ok(())
    }

    /// Does nothing: a start restores the state from the snapshot and the log.
    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

struct View<S> {
    index: Index,
    version: u32,
    encoded: Result<EncodedState<S>, EncodingError>,
}

impl<S: Value> SnapshotView for View<S> {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        // The log is removed for this snapshot, so it has to restore this very state.
        let bytes = self.encoded.as_ref().map_err(Clone::clone)?.verified()?;
        out.write_all(&self.version.to_le_bytes())?;
        Ok(out.write_all(bytes)?)
    }

    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        let fingerprint = self.encoded.as_ref().map_err(Clone::clone)?.fingerprint()?;
        Ok(out.write_all(&fingerprint.to_le_bytes())?)
    }

    fn order(&self) -> Order {
        self.encoded.as_ref().map_or(Order::Unknown, EncodedState::order)
    }
}
