//! Runs the state machine's tasks in order, one call at a time.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use raft_core::{Index, Log};

use crate::apply::failed_entry::{Place, PlacedError};
use crate::apply::fuse::{Blown, Fuse};
pub use crate::decisions::task::{Done, join};
use crate::decisions::task::{ENTRIES_AT_ONCE, Task};
use crate::metrics::SnapshotOperation;
use crate::storage::failure_note::FailureNote;
use crate::storage::snapshot_store::SnapshotStore;
use crate::threads::panics::resume_during;
use crate::types::{
    Preparation, Reopen, SnapshotError, SnapshotName, SnapshotView, StateMachine, StateMachineError,
};

/// The reason why the state machine cannot continue.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ApplyError {
    /// The state machine returned an error.
    #[error("the state machine failed: {0}")]
    StateMachine(StateMachineError),
    /// The snapshot to restore cannot be read.
    #[error("cannot restore a snapshot: {0}")]
    Snapshot(#[from] SnapshotError),
    /// The state machine violated the contract of [`StateMachine`].
    #[error(
        "the state machine returned {answers} answers for {entries} entries and reports applied \
         index {applied}; `apply` must answer each entry and advance `applied` to the last"
    )]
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
    pub fn is_consequence(&self) -> bool {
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
    /// Only a service has this note, and the remedies that depend on it.
    note: Option<FailureNote>,
}

impl Applier {
    /// Creates an applier for a state machine and the store of its snapshots.
    pub fn new(machine: Box<dyn StateMachine>, snapshots: SnapshotStore) -> Applier {
        Applier { machine, snapshots, fuse: Fuse::default(), note: None }
    }

    pub(crate) fn keep_note(&mut self, mut note: FailureNote) {
        note.clear_up_to(self.applied());
        if let Some(entries) = note.suspects.clone() {
            tracing::warn!(
                "in the previous run, the state machine stopped {}",
                Place::Entries(entries).describe()
            );
        }
        self.note = Some(note);
    }

    /// Returns the fuse, which guards every call of the state machine.
    pub fn fuse(&self) -> &Fuse {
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

    /// Runs a task, and names the place of a failure. A batch that has failed before is applied entry by entry.
    pub fn run_named(&mut self, task: Task) -> Result<Done, ApplyError> {
        let suspect = self.note.as_ref().and_then(|it| Some(*it.suspects.as_ref()?.start()));
        let done = match task {
            Task::Apply { first, entries }
                if suspect.is_some_and(|it| it < first.plus(entries.len())) =>
            {
                let mut done = Done { index: first.prev(), answers: Vec::new() };
                for entry in entries {
                    done.index = done.index.next();
                    let task = Task::Apply { first: done.index, entries: vec![entry] };
                    done.answers.extend(self.run_or_blame(task)?.answers);
                }
                done
            }
            task => self.run_or_blame(task)?,
        };
        self.clear_note(done.index);
        Ok(done)
    }

    fn run_or_blame(&mut self, task: Task) -> Result<Done, ApplyError> {
        let place = Place::before(&task);
        let error = match catch_unwind(AssertUnwindSafe(|| self.run(task))) {
            Err(panic) => resume_during(panic, self.blame(place)),
            Ok(Err(error)) if !error.is_consequence() => error,
            Ok(result) => return result,
        };
        let is_repeated = self.note.as_ref().is_some_and(|it| it.suspects.is_some());
        let place = self.blame(place);
        tracing::error!(%error, "the state machine has stopped {place}");
        Err(match error {
            // A program may downcast its own error, so that is wrapped only if a restart has not helped.
            ApplyError::StateMachine(source)
                if is_repeated || self.note.is_some() && is_plain_text(&source) =>
            {
                ApplyError::StateMachine(Box::new(PlacedError { source, place }))
            }
            error => error,
        })
    }

    /// Notes the place of a failure, and describes it.
    fn blame(&mut self, place: Place) -> String {
        let place = place.narrowed();
        let Some(note) = &mut self.note else { return place.describe() };
        if let Place::Entries(entries) = &place {
            note.suspect(entries.clone());
        }
        place.describe() + place.remedy()
    }

    fn clear_note(&mut self, applied: Index) {
        if let Some(note) = &mut self.note {
            note.clear_up_to(applied);
        }
    }

    /// Applies a log up to the index `end`, whether it is committed or not. The state has reached the log's snapshot.
    pub fn apply_up_to(&mut self, log: &Log, end: Index) -> Result<(), ApplyError> {
        let place =
            |index: Index| usize::try_from(index.since(log.base().index)).unwrap_or(usize::MAX);
        let rest = place(self.applied())..place(end);
        let at_once = if self.note.is_some() { 1 } else { ENTRIES_AT_ONCE };
        for entries in log.entries().get(rest).unwrap_or_default().chunks(at_once) {
            let first = self.applied().next();
            // In advance, because a command may also hang or abort the process.
            if let Some(note) = &mut self.note {
                note.suspect(first..=first);
            }
            self.run_or_blame(Task::Apply { first, entries: entries.to_vec() })?;
        }
        self.clear_note(log.last_index());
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
        SnapshotOperation::RESTORE.done(began.elapsed(), name.length);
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

    /// Asks the state machine for the work that it wants done before its next view.
    pub fn prepare_view(&self) -> Option<Preparation> {
        self.fuse.pass(|| self.machine.prepare_snapshot()).ok()?
    }

    /// Returns a view of the state, for a consistency check.
    pub fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, ApplyError> {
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

/// Returns whether an error was made from a string. Its type is private, and shows only in its `Debug`.
fn is_plain_text(error: &StateMachineError) -> bool {
    format!("{error:?}") == format!("{:?}", error.to_string())
}

/// Makes a call of the state machine, which is the last one if it fails.
fn call<T>(
    fuse: &Fuse,
    call: impl FnOnce() -> Result<T, StateMachineError>,
) -> Result<T, ApplyError> {
    let result = fuse.pass(call).unwrap_or_else(|blown| Err(blown.into()));
    result.inspect_err(|_| fuse.blow()).map_err(ApplyError::StateMachine)
}
