//! A state machine with a trap: two accounts, between which each command moves money in two steps.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node::{SnapshotView, StateMachine, StateMachineError};
use raft_node_core::threads::lock::Locked as _;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Accounts {
    pub(crate) applied: Index,
    pub(crate) from: i64,
    pub(crate) to: i64,
}

/// A call of the two traits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Applied,
    Apply,
    Snapshot,
    Restore,
    Sync,
    Index,
    WriteTo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Error,
    Panic,
}

/// What a test shares with the state machine of one server, across its starts.
#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) memory: Accounts,
    /// Only `sync` writes this.
    pub(crate) disk: Accounts,
    /// The next call of this kind fails.
    pub(crate) trap: Option<(Call, Failure)>,
    /// The calls since the trap has sprung, if it has.
    pub(crate) calls_after_failure: Option<Vec<Call>>,
    /// Whether `apply` is too slow to run inline.
    pub(crate) is_slow: bool,
    /// Whether a view writes until its output fails.
    pub(crate) is_endless: bool,
    pub(crate) is_writing: bool,
}

/// The state machine, or a view of it.
#[derive(Clone, Default)]
pub(crate) struct Bank {
    pub(crate) shared: Arc<Mutex<Shared>>,
    frozen: Accounts,
}

impl Bank {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.locked()
    }

    /// Returns the state machine of a server that starts: it has only what is on its disk.
    pub(crate) fn reopened(&self) -> Box<dyn StateMachine> {
        let mut shared = self.lock();
        (shared.memory, shared.calls_after_failure) = (shared.disk, None);
        Box::new(self.clone())
    }

    fn enter(&self, call: Call) -> Result<(), StateMachineError> {
        let mut shared = self.lock();
        shared.calls_after_failure.iter_mut().for_each(|calls| calls.push(call));
        let Some((_, failure)) = shared.trap.take_if(|(trapped, _)| *trapped == call) else {
            return Ok(());
        };
        shared.calls_after_failure = Some(Vec::new());
        assert_eq!(failure, Failure::Error, "a passing fault");
        Err("a passing fault".into())
    }
}

impl StateMachine for Bank {
    fn applied(&self) -> Index {
        self.enter(Call::Applied).unwrap();
        self.lock().memory.applied
    }

    fn apply(&mut self, _: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        if self.lock().is_slow {
            std::thread::park_timeout(Duration::from_millis(5));
        }
        for entry in entries {
            if let Payload::Command(_) = entry.payload {
                self.lock().memory.from -= 10;
                self.enter(Call::Apply)?;
                self.lock().memory.to += 10;
            }
            self.lock().memory.applied.0 += 1;
        }
        Ok(vec![Bytes::empty(); entries.len()])
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.enter(Call::Snapshot)?;
        Ok(Box::new(Bank { frozen: self.lock().memory, ..self.clone() }))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let mut number = || {
            let mut bytes = [0; 8];
            data.read_exact(&mut bytes).map(|()| i64::from_le_bytes(bytes))
        };
        self.lock().memory = Accounts { applied: index, from: number()?, to: 0 };
        self.enter(Call::Restore)?;
        self.lock().memory.to = number()?;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        self.enter(Call::Sync)?;
        let mut shared = self.lock();
        shared.disk = shared.memory;
        Ok(())
    }
}

impl SnapshotView for Bank {
    fn index(&self) -> Index {
        self.enter(Call::Index).unwrap();
        self.frozen.applied
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.lock().is_writing = true;
        out.write_all(&self.frozen.from.to_le_bytes())?;
        self.enter(Call::WriteTo)?;
        while self.lock().is_endless {
            out.write_all(&[0; 1024])?;
        }
        Ok(out.write_all(&self.frozen.to.to_le_bytes())?)
    }
}
