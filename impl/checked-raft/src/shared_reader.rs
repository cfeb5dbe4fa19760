//! The reader and the feed of a state, which the clones of a service share, and which end with the state machine.

use std::io::Read;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use raft_core::{Bytes, Entry, Index};
use raft_node::{
    CallError, EntryRef, Preparation, Reopen, SnapshotView, StateMachine, StateMachineError,
};
use raft_node_core::RestoreChanges;
use raft_node_core::apply::failed_entry::announce_entry;

use crate::encoding::decode_command;
use crate::feed::Feed;
use crate::read_gate::ReadGate;
use crate::replicated::Replicated;

/// The time that a command waits for a query of a state whose queries may run beside its commands.
const HEAD_START: Duration = Duration::from_millis(1);

pub(crate) struct SharedReader<S: Replicated> {
    /// None when the server has stopped. A reader may keep the files of the state open and locked.
    reader: RwLock<Option<S::Reader>>,
    pub(crate) gate: ReadGate,
    pub(crate) feed: Feed,
    changes: Arc<RestoreChanges>,
}

impl<S: Replicated> SharedReader<S> {
    /// Ties a reader to its state machine. Returns the state machine for the node.
    pub(crate) fn tie(
        mut inner: Box<dyn StateMachine>,
        reader: S::Reader,
        feed_bytes: usize,
        changes: Arc<RestoreChanges>,
    ) -> (Box<dyn StateMachine>, Arc<SharedReader<S>>) {
        let gate = ReadGate::new(if S::READ_EXCLUDES_APPLY { Duration::MAX } else { HEAD_START });
        let feed = Feed::new(feed_bytes, inner.applied(), changes.clone());
        inner.report_changes_to(changes.clone());
        let shared =
            Arc::new(SharedReader { reader: RwLock::new(Some(reader)), gate, feed, changes });
        (Box::new(Tied { inner, shared: shared.clone() }), shared)
    }

    pub(crate) fn read(&self, query: S::Query) -> Result<S::Reply, CallError> {
        let reader = self.reader.try_read().map_err(|_| CallError::Stopped)?;
        let reply = S::read(reader.as_ref().ok_or(CallError::Stopped)?, query);
        // A restore may have come between an earlier check and the read.
        if self.changes.is_unconfirmed() {
            return Err(CallError::Unconfirmed);
        }
        reply.map_err(|error| CallError::State(error.to_string()))
    }

    fn restore(
        &self,
        index: Index,
        restore: impl FnOnce() -> Result<(), StateMachineError>,
    ) -> Result<(), StateMachineError> {
        self.gate.write(restore)?;
        self.feed.skip_to(index);
        Ok(())
    }
}

struct Tied<S: Replicated> {
    inner: Box<dyn StateMachine>,
    shared: Arc<SharedReader<S>>,
}

impl<S: Replicated> StateMachine for Tied<S> {
    fn applied(&self) -> Index {
        self.inner.applied()
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.apply_borrowed(first, &EntryRef::all(entries))
    }

    fn apply_borrowed(
        &mut self,
        first: Index,
        entries: &[EntryRef<'_>],
    ) -> Result<Vec<Bytes>, StateMachineError> {
        for (index, entry) in (first.0..).map(Index).zip(entries).filter(|_| !S::CHECKS_COMMANDS) {
            if let Some(command) = entry.command.filter(|_| entry.is_strict) {
                decode_command::<S::Command>(command, true)
                    .inspect_err(|_| announce_entry(index))?;
            }
        }
        let answers = self.shared.gate.write(|| self.inner.apply_borrowed(first, entries))?;
        self.shared.feed.publish(first, entries, &answers);
        Ok(answers)
    }

    fn note_retry(&self, index: Index) {
        self.shared.feed.note_retry(index);
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.inner.snapshot()
    }

    fn prepare_snapshot(&self) -> Option<Preparation> {
        self.inner.prepare_snapshot()
    }

    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.inner.view_for_digest()
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        self.shared.restore(index, || self.inner.restore(index, data))
    }

    fn restore_stored(&mut self, index: Index, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.shared.restore(index, || self.inner.restore_stored(index, open))
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        self.inner.sync()
    }
}

impl<S: Replicated> Drop for Tied<S> {
    fn drop(&mut self) {
        self.shared.feed.end();
        *self.shared.reader.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}
