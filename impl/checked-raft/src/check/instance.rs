//! One copy of the state under test, whose calls are checked against the contract of [`StateMachine`].

use raft_core::{Bytes, Entry, Index};
use raft_node::{CallError, SnapshotView, StateMachine};
use raft_testbed::disk::Disk;
use raft_testbed::failure::Failure;

use super::folder::Folder;
use super::shown::Shown;
use super::step::Checkable;
use super::subject::{FRESH_COPY, Subject};
use crate::encoding::encode_command;

pub(super) struct Instance<S: Checkable> {
    pub(super) machine: Box<dyn StateMachine>,
    pub(super) reader: S::Reader,
    pub(super) disk: Disk,
    pub(super) folder: Folder,
}

impl<S: Checkable> Instance<S> {
    /// Returns a copy that has never run.
    pub(super) fn fresh(subject: &Subject<S>, server: u64) -> Result<Instance<S>, Failure> {
        let fresh = Instance::open(subject, server, Disk::default(), Folder::default())?;
        expect_applied(&*fresh.machine, Index::ZERO, "its first start")?;
        Ok(fresh)
    }

    pub(super) fn open(
        subject: &Subject<S>,
        server: u64,
        disk: Disk,
        folder: Folder,
    ) -> Result<Instance<S>, Failure> {
        let (machine, reader) = (subject.open)(server, folder.directory(&disk)?)?;
        Ok(Instance { machine, reader, disk, folder })
    }

    pub(super) fn has_files(&self) -> Result<bool, Failure> {
        Ok(self.folder.is_made() || !self.folder.directory(&self.disk)?.list()?.is_empty())
    }

    /// Has a fresh copy apply a log. Looks at it when it has `from` entries, and after each further one.
    pub(super) fn replay<T>(
        subject: &Subject<S>,
        log: &[Entry],
        from: usize,
        look: impl Fn(&Instance<S>) -> Result<T, Failure>,
    ) -> Result<Vec<T>, Failure> {
        let (mut copy, mut seen) = (Instance::fresh(subject, FRESH_COPY)?, Vec::new());
        for (applied, entry) in log.iter().enumerate() {
            if applied >= from {
                seen.push(look(&copy)?);
            }
            copy.apply_one(entry)?;
        }
        seen.push(look(&copy)?);
        Ok(seen)
    }

    pub(super) fn apply_one(&mut self, entry: &Entry) -> Result<Bytes, Failure> {
        Ok(apply(&mut *self.machine, std::slice::from_ref(entry))?.remove(0))
    }

    pub(super) fn view(&self) -> Result<Box<dyn SnapshotView>, Failure> {
        let view = self.machine.snapshot()?;
        match (view.index(), self.machine.applied()) {
            (index, applied) if index == applied => Ok(view),
            (index, applied) => {
                Err(format!("a snapshot view taken at index {applied} reports index {index}")
                    .into())
            }
        }
    }

    /// Returns the bytes by which servers compare their states.
    pub(super) fn state(&self) -> Result<Vec<u8>, Failure> {
        canonical_bytes(&*self.view()?)
    }

    pub(super) fn describe(&self) -> Option<String> {
        S::describe(&self.reader)
    }
}

fn expect_applied(machine: &dyn StateMachine, index: Index, after: &str) -> Result<(), Failure> {
    match machine.applied() {
        applied if applied == index => Ok(()),
        applied => {
            Err(format!("`applied` is {applied} after {after}, but should be {index}").into())
        }
    }
}

/// Applies the entries that come next.
pub(super) fn apply(
    machine: &mut dyn StateMachine,
    entries: &[Entry],
) -> Result<Vec<Bytes>, Failure> {
    let before = machine.applied();
    let answers = machine.apply(before.next(), entries)?;
    if answers.len() != entries.len() {
        let (answers, entries) = (answers.len(), entries.len());
        return Err(format!("`apply` returned {answers} answers for {entries} entries").into());
    }
    expect_applied(machine, before.plus(entries.len()), "`apply`")?;
    Ok(answers)
}

pub(super) fn restore(
    machine: &mut dyn StateMachine,
    index: Index,
    snapshot: &[u8],
) -> Result<(), Failure> {
    machine.restore(index, &mut &*snapshot)?;
    expect_applied(machine, index, "`restore`")
}

/// Returns the bytes of a command, or none if a service refuses it for its size.
pub(super) fn command_bytes<S: Checkable>(command: &S::Command) -> Result<Option<Bytes>, Failure> {
    match encode_command(command.clone()) {
        Err(CallError::TooLarge) => Ok(None),
        encoded => Ok(Some(encoded?)),
    }
}

pub(super) fn reply<S: Checkable>(reader: &S::Reader, query: &S::Query) -> Result<Shown, Failure> {
    Ok(Shown::of(&S::read(reader, query.clone())?))
}

pub(super) fn snapshot_bytes(view: &dyn SnapshotView) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    view.write_to(&mut bytes)?;
    Ok(bytes)
}

/// Returns the bytes by which servers compare their states.
pub(super) fn canonical_bytes(view: &dyn SnapshotView) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    view.write_canonical(&mut bytes)?;
    Ok(bytes)
}
