//! The state machine of a hunt: the list of all commands that were applied.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex};

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node_core::threads::lock::Locked as _;
use raft_node_core::{SnapshotView, StateMachine, StateMachineError};

/// The byte before each command. It shows where the envelope of the sessions ends.
const MARK: u8 = b'=';

/// Returns the bytes that a client sends for a command.
pub(crate) fn encode(command: &str) -> Bytes {
    [&[MARK], command.as_bytes()].concat().into()
}

/// Returns the command in these bytes. They may begin with an envelope.
pub(crate) fn decode(bytes: &Bytes) -> String {
    let command = bytes.as_slice().rsplit(|byte| *byte == MARK).next().unwrap_or_default();
    String::from_utf8_lossy(command).into_owned()
}

/// The state. A copy of it is its view for a snapshot.
#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) applied: Index,
    pub(crate) commands: Vec<String>,
    /// Whether the calls that change it fail.
    pub(crate) fails: bool,
}

/// A state machine in memory. Clones refer to the same state.
#[derive(Clone, Default)]
pub(crate) struct Commands(pub(crate) Arc<Mutex<State>>);

impl Commands {
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> Result<T, StateMachineError> {
        let mut state = self.0.locked();
        if state.fails { Err("the state machine fails".into()) } else { Ok(change(&mut state)) }
    }
}

impl StateMachine for Commands {
    fn applied(&self) -> Index {
        self.0.locked().applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.change(|state| {
            for entry in entries {
                if let Payload::Command(bytes) = &entry.payload {
                    state.commands.push(decode(bytes));
                }
            }
            state.applied = first.prev().plus(entries.len());
            vec![Bytes::empty(); entries.len()]
        })
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        Ok(Box::new(self.0.locked().clone()))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let commands = serde_json::from_reader(data)?;
        self.change(|state| (state.applied, state.commands) = (index, commands))
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        Ok(())
    }
}

impl SnapshotView for State {
    fn index(&self) -> Index {
        self.applied
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(serde_json::to_writer(out, &self.commands)?)
    }
}
