//! One copy of the state under test, whose calls are held to the contract of [`StateMachine`].

use raft_core::{Bytes, Entry, Index};
use raft_node::{SnapshotView, StateMachine};
use raft_testbed::disk::Disk;
use raft_testbed::failure::Failure;

use super::folder::Folder;
use super::step::Checkable;
use crate::encoding::{decode, decode_known_fields, encode};

pub(super) struct Instance<S: Checkable> {
    pub(super) machine: Box<dyn StateMachine>,
    pub(super) reader: S::Reader,
    pub(super) disk: Disk,
    pub(super) folder: Folder,
}

impl<S: Checkable> Instance<S> {
    /// Returns a copy that has never run.
    pub(super) fn fresh() -> Result<Instance<S>, Failure> {
        let fresh = Instance::open(Disk::default(), Folder::default())?;
        fresh.expect_applied(Index::ZERO, "its first start")?;
        Ok(fresh)
    }

    pub(super) fn open(disk: Disk, folder: Folder) -> Result<Instance<S>, Failure> {
        let (machine, reader) = S::open(folder.directory(&disk)?)?;
        Ok(Instance { machine, reader, disk, folder })
    }

    /// Returns whether a fresh copy makes files. Its runs then take a hundred times as long.
    pub(super) fn makes_files() -> Result<bool, Failure> {
        let Instance { disk, folder, .. } = Instance::<S>::fresh()?;
        Ok(folder.is_made() || !folder.directory(&disk)?.list()?.is_empty())
    }

    fn expect_applied(&self, index: Index, after: &str) -> Result<(), Failure> {
        match self.machine.applied() {
            applied if applied == index => Ok(()),
            applied => Err(format!("`applied` is {applied} after {after}, and not {index}").into()),
        }
    }

    /// Applies the entries that come next.
    pub(super) fn apply(&mut self, entries: &[Entry]) -> Result<Vec<Bytes>, Failure> {
        let before = self.machine.applied();
        let answers = self.machine.apply(before.next(), entries)?;
        if answers.len() != entries.len() {
            let (answers, entries) = (answers.len(), entries.len());
            return Err(format!("`apply` gives {answers} answers to {entries} entries").into());
        }
        self.expect_applied(before.plus(entries.len()), "`apply`")?;
        Ok(answers)
    }

    pub(super) fn view(&self) -> Result<Box<dyn SnapshotView>, Failure> {
        let view = self.machine.snapshot()?;
        match (view.index(), self.machine.applied()) {
            (index, applied) if index == applied => Ok(view),
            (index, applied) => Err(format!("a view at {applied} has the index {index}").into()),
        }
    }

    pub(super) fn restore(&mut self, index: Index, snapshot: &[u8]) -> Result<(), Failure> {
        self.machine.restore(index, &mut &*snapshot)?;
        self.expect_applied(index, "`restore`")
    }

    pub(super) fn describe(&self) -> Option<String> {
        S::describe(&self.reader)
    }
}

/// Returns the bytes of a command, if a service would take it.
pub(super) fn command_bytes<S: Checkable>(command: &S::Command) -> Result<Bytes, Failure> {
    let bytes = encode(command)?;
    decode::<S::Command>(bytes.as_slice())?;
    Ok(bytes)
}

/// Returns an answer as `{:?}` shows it.
pub(super) fn answer_text<S: Checkable>(answer: &Bytes) -> Result<String, Failure> {
    if answer.as_slice().is_empty() {
        return Err(
            "an answer has no bytes. Does it contain `Some(None)` or `Some(())`? Use an enum"
                .into(),
        );
    }
    Ok(format!("{:?}", decode_known_fields::<S::Answer>(answer.as_slice())?))
}

/// Returns the reply to a query as `{:?}` shows it.
pub(super) fn reply_text<S: Checkable>(
    reader: &S::Reader,
    query: &S::Query,
) -> Result<String, Failure> {
    Ok(format!("{:?}", S::read(reader, query.clone())?))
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
