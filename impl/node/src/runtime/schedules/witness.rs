//! A state machine that fails, panics or hangs at one of its calls, and notes what the node does wrong.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex, MutexGuard};

use raft_core::{Bytes, Entry, Index, Payload};
use raft_node_core::{SnapshotView, StateMachine, StateMachineError};

use crate::threads::explored;

/// A call of the two traits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    Applied,
    Apply,
    Snapshot,
    Restore,
    Sync,
    Index,
    WriteTo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    Fails,
    Panics,
    Hangs,
}

/// Each command raises one count, and then the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) applied: Index,
    pub(super) begun: u8,
    pub(super) ended: u8,
}

#[derive(Debug, Default)]
pub(super) struct Notes {
    pub(super) memory: Counts,
    /// Only `sync` writes this.
    pub(super) disk: Counts,
    /// What happens at a call, after so many others of its kind.
    pub(super) trap: Option<(Call, Trouble, u32)>,
    pub(super) sprung: Option<(Call, Trouble)>,
    pub(super) hangs: bool,
    /// Whether a view writes until its output fails.
    pub(super) is_endless: bool,
    pub(super) complaints: Vec<String>,
}

/// The state machine, or a view of it.
#[derive(Clone, Default)]
pub(super) struct Witness {
    notes: Arc<Mutex<Notes>>,
    frozen: Counts,
}

impl Witness {
    /// The lock is never held while another thread runs.
    pub(super) fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap()
    }

    /// Returns whether anybody else has the state machine or a view.
    pub(super) fn is_held(&self) -> bool {
        Arc::strong_count(&self.notes) > 1
    }

    fn enter(&self, call: Call) -> Result<(), StateMachineError> {
        let sprung = self.notes().sprung;
        // A view works on another thread than its state machine, so the next call of the other may have begun.
        let is_ended = |(failed, trouble)| {
            trouble != Trouble::Hangs && ![failed, call].contains(&Call::WriteTo)
        };
        if sprung.is_some_and(is_ended) && call != Call::Index {
            self.notes().complaints.push(format!("{call:?} is called after {sprung:?}"));
        }
        explored::switch();
        let mut notes = self.notes();
        let Some((_, trouble, skipped)) = notes.trap.as_mut().filter(|trap| trap.0 == call) else {
            return Ok(());
        };
        if let Some(fewer) = skipped.checked_sub(1) {
            *skipped = fewer;
            return Ok(());
        }
        let trouble = *trouble;
        (notes.trap, notes.sprung, notes.hangs) =
            (None, Some((call, trouble)), trouble == Trouble::Hangs);
        drop(notes);
        match trouble {
            Trouble::Fails => Err("a passing fault".into()),
            // Without the hook, which would print it.
            Trouble::Panics => std::panic::resume_unwind(Box::new("a passing fault")),
            Trouble::Hangs => explored::until(|| (!self.notes().hangs).then_some(Ok(()))),
        }
    }
}

impl StateMachine for Witness {
    fn applied(&self) -> Index {
        self.enter(Call::Applied).unwrap();
        self.notes().memory.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        if first != self.notes().memory.applied.next() {
            self.notes().complaints.push(format!("entry {first} is applied out of turn"));
        }
        for entry in entries {
            if let Payload::Command(_) = entry.payload {
                self.notes().memory.begun += 1;
                self.enter(Call::Apply)?;
                self.notes().memory.ended += 1;
            }
            self.notes().memory.applied.0 += 1;
        }
        Ok(vec![Bytes::empty(); entries.len()])
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.enter(Call::Snapshot)?;
        let frozen = self.notes().memory;
        Ok(Box::new(Witness { frozen, ..self.clone() }))
    }

    fn restore(&mut self, applied: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let mut counts = [0; 2];
        data.read_exact(&mut counts)?;
        self.notes().memory = Counts { applied, begun: counts[0], ended: 0 };
        self.enter(Call::Restore)?;
        self.notes().memory.ended = counts[1];
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        self.enter(Call::Sync)?;
        let mut notes = self.notes();
        notes.disk = notes.memory;
        Ok(())
    }
}

impl SnapshotView for Witness {
    fn index(&self) -> Index {
        self.enter(Call::Index).unwrap();
        self.frozen.applied
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        out.write_all(&[self.frozen.begun])?;
        self.enter(Call::WriteTo)?;
        explored::until(|| {
            let is_endless = self.notes().is_endless;
            if is_endless { out.write_all(&[0]).err().map(Err) } else { Some(Ok(())) }
        })?;
        Ok(out.write_all(&[self.frozen.ended])?)
    }
}
