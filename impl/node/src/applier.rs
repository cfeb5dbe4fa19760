//! Runs the state machine's tasks in order, one call at a time.

use std::io;
use std::time::Instant;

use raft_core::{Bytes, Index, Log};

use crate::fuse::{Blown, Fuse};
use crate::metrics::SnapshotOperation;
use crate::node_stepper::Task;
use crate::state_machine::{Reopen, SnapshotView, StateMachine, StateMachineError};
use crate::storage::snapshot_store::{SnapshotError, SnapshotName, SnapshotStore};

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

/// The reason why the state machine cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// The state machine returned an error.
    #[error("the state machine failed: {0}")]
    StateMachine(StateMachineError),
    /// The snapshot to restore cannot be read.
    #[error("a snapshot cannot be restored: {0}")]
    Snapshot(#[from] SnapshotError),
    /// The state machine violated the contract of [`StateMachine`].
    #[error("the state machine gave {answers} answers to {entries} entries, or reflects {applied}")]
    Contract {
        /// The number of answers that it returned.
        answers: usize,
        /// The number of entries that it was given.
        entries: usize,
        /// The last index that it claims to reflect.
        applied: Index,
    },
}

impl ApplyError {
    /// Returns whether this only follows from an earlier failure, which has been reported elsewhere.
    pub(crate) fn is_consequence(&self) -> bool {
        matches!(self, ApplyError::StateMachine(error) if error.is::<Blown>())
    }
}

/// A state machine, and the store of the snapshots that it can restore.
///
/// After a call of the state machine has failed or panicked, or one of its views has panicked, the state machine is
/// not called again, its views write nothing, and every method fails.
pub struct Applier {
    machine: Box<dyn StateMachine>,
    snapshots: SnapshotStore,
    fuse: Fuse,
}

impl Applier {
    /// Creates an applier for a state machine and the store of its snapshots.
    pub fn new(machine: Box<dyn StateMachine>, snapshots: SnapshotStore) -> Applier {
        Applier { machine, snapshots, fuse: Fuse::default() }
    }

    pub(crate) fn fuse(&self) -> &Fuse {
        &self.fuse
    }

    /// Returns the last index that the state machine reflects. One that has failed reflects nothing.
    pub fn applied(&self) -> Index {
        self.fuse.pass(|| self.machine.applied()).unwrap_or(Index::ZERO)
    }

    /// Runs one task.
    ///
    /// # Errors
    ///
    /// After any error the node has to stop.
    pub fn run(&mut self, task: Task) -> Result<Done, ApplyError> {
        match task {
            Task::Apply { first, entries } => {
                let answers = call(&self.fuse, || self.machine.apply(first, &entries))?;
                let index = first.prev().plus(entries.len());
                let applied = call(&self.fuse, || Ok(self.machine.applied()))?;
                if answers.len() != entries.len() || applied != index {
                    self.fuse.blow();
                    let (answers, entries) = (answers.len(), entries.len());
                    return Err(ApplyError::Contract { answers, entries, applied });
                }
                Ok(Done { index, answers })
            }
            Task::Restore(snapshot) => {
                let name = SnapshotName::of(&snapshot)?;
                self.verify_and_restore(name, true)?;
                Ok(Done { index: snapshot.last_included_index, answers: Vec::new() })
            }
        }
    }

    /// Applies the rest of a log, whether it is committed or not. The state has reached the log's snapshot.
    pub(crate) fn apply_all(&mut self, log: &Log) -> Result<(), ApplyError> {
        let done = usize::try_from(self.applied().since(log.base().index)).unwrap_or(usize::MAX);
        for entries in log.entries().get(done..).unwrap_or_default().chunks(ENTRIES_AT_ONCE) {
            self.run(Task::Apply { first: self.applied().next(), entries: entries.to_vec() })?;
        }
        Ok(())
    }

    /// Restores the state machine from a snapshot, without a rate limit. The checksum of the file
    /// is verified first, so that a damaged file never replaces the state.
    ///
    /// # Errors
    ///
    /// The file cannot be read or is damaged, or the state machine fails.
    pub fn restore(&mut self, name: SnapshotName) -> Result<(), ApplyError> {
        self.verify_and_restore(name, false)
    }

    fn verify_and_restore(&mut self, name: SnapshotName, paced: bool) -> Result<(), ApplyError> {
        let began = Instant::now();
        self.snapshots.verify(name)?;
        let open: Reopen<'_> = &|| {
            let data = self.snapshots.read_for_restore(name, paced).map_err(io::Error::other)?;
            Ok(Box::new(data))
        };
        call(&self.fuse, || self.machine.restore_stored(name.last_included.index, open))?;
        SnapshotOperation::RESTORE.done(began, name.length);
        Ok(())
    }

    /// Returns a view of the current state.
    ///
    /// # Errors
    ///
    /// The state machine fails.
    pub fn view(&self) -> Result<Box<dyn SnapshotView>, ApplyError> {
        call(&self.fuse, || Ok(self.fuse.guard(self.machine.snapshot()?)))
    }

    pub(crate) fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, ApplyError> {
        call(&self.fuse, || Ok(self.fuse.guard(self.machine.view_for_digest()?)))
    }

    /// Makes the state durable.
    ///
    /// # Errors
    ///
    /// The state machine fails.
    pub fn sync(&mut self) -> Result<(), ApplyError> {
        call(&self.fuse, || self.machine.sync())
    }
}

/// Makes a call of the state machine, which is the last one if it fails.
fn call<T>(
    fuse: &Fuse,
    call: impl FnOnce() -> Result<T, StateMachineError>,
) -> Result<T, ApplyError> {
    let result = fuse.pass(call).unwrap_or_else(|blown| Err(blown.into()));
    result.inspect_err(|_| fuse.blow()).map_err(ApplyError::StateMachine)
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
