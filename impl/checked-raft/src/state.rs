//! A state in memory, and the state machine around it. Its snapshot is the version in 4 bytes, and the encoded state.

use std::fmt::Debug;
use std::io::{Read, Write};
use std::sync::{Arc, RwLock};

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node::storage::directory::Directory;
use raft_node::{Order, SnapshotView, StateMachine, StateMachineError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::encoding::{EncodedState, EncodingError, decode, decode_state, encode_answer};
use crate::replicated::Replicated;

/// A state in memory. Every server begins with its `Default`, and applies the same commands in the same order. A
/// snapshot is what serde writes of it.
pub trait State: Debug + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// What changes the state.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;
    /// What reads the state. It never leaves its server.
    type Query;
    /// The result of a query.
    type Reply;

    /// The version of the state's form. Raise it when the state gets a field. Servers compare their states only with
    /// those of the same version, so an upgrade raises no alarm. A server stops at the snapshot of a later version.
    const VERSION: u32 = 0;

    /// Applies a command. The result must depend on the state and the command alone: not on a clock, a random number
    /// or the order of a hash map.
    ///
    /// A wrong command needs an answer that says so. A panic stops every server, also after each restart, until the
    /// program is repaired.
    fn apply(&mut self, command: Self::Command) -> Self::Answer;

    /// Answers a query, on the caller's thread. Commands wait meanwhile.
    fn query(&self, query: Self::Query) -> Self::Reply;
}

/// A panic has poisoned the lock, and the state may show half a command.
const POISONED: &str = "a command has panicked, and the server stops";

impl<S: State> Replicated for S {
    type Command = <S as State>::Command;
    type Answer = <S as State>::Answer;
    type Query = <S as State>::Query;
    type Reply = <S as State>::Reply;
    type Reader = Arc<RwLock<S>>;

    const VERSION: u32 = <S as State>::VERSION;
    const READ_EXCLUDES_APPLY: bool = true;

    fn open(
        _: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Self::Reader), StateMachineError> {
        let state = Arc::new(RwLock::new(S::default()));
        Ok((Box::new(InMemory { state: state.clone(), applied: Index::ZERO }), state))
    }

    fn read(state: &Self::Reader, query: Self::Query) -> Result<Self::Reply, StateMachineError> {
        Ok(state.read().map_err(|_| POISONED)?.query(query))
    }

    fn describe(state: &Self::Reader) -> Option<String> {
        Some(format!("{:?}", *state.read().ok()?))
    }
}

struct InMemory<S> {
    state: Arc<RwLock<S>>,
    applied: Index,
}

impl<S: State> StateMachine for InMemory<S> {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, _: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        let mut state = self.state.write().map_err(|_| POISONED)?;
        let (mut answers, nothing) = (Vec::with_capacity(entries.len()), Bytes::empty());
        for entry in entries {
            answers.push(match &entry.payload {
                Payload::Command(command) => {
                    encode_answer(&state.apply(decode(command.as_slice())?))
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
        Ok(Box::new(View { index: self.applied, encoded: EncodedState::of(&*state) }))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let (mut version, mut bytes) = ([0; 4], Vec::new());
        data.read_exact(&mut version)?;
        let (version, own) = (u32::from_le_bytes(version), <S as State>::VERSION);
        if version > own {
            let why = format!(
                "the snapshot has version {version}, and this program {own}; upgrade this server"
            );
            return Err(why.into());
        }
        data.read_to_end(&mut bytes)?;
        let restored = decode_state(&bytes)?;
        *self.state.write().map_err(|_| POISONED)? = restored;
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
    encoded: Result<EncodedState<S>, EncodingError>,
}

impl<S: State> SnapshotView for View<S> {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        // The log is removed for this snapshot, so it has to restore this very state.
        let bytes = self.encoded.as_ref().map_err(Clone::clone)?.verified()?;
        out.write_all(&<S as State>::VERSION.to_le_bytes())?;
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
