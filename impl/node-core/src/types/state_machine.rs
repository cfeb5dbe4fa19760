//! The state machine that a user of this library replicates.

use std::io::{self, Read, Write};
use std::sync::Arc;

use raft_core::{Bytes, Entry, Index, Payload};
use serde::{Deserialize, Serialize};

use super::RestoreChanges;

/// A fatal state machine error, which stops the node.
pub type StateMachineError = Box<dyn std::error::Error + Send + Sync>;

/// Opens the stored bytes of a snapshot at their beginning, as often as it is called.
pub type Reopen<'a> = &'a dyn Fn() -> io::Result<Box<dyn Read>>;

/// A deterministic state machine that reflects a prefix of the log.
///
/// The same entries must produce the same state and answers on every server, so the state must not depend on clocks,
/// random numbers or anything else local. The node makes one call at a time, in log order, without gaps or duplicates.
/// The durable state may lag: after a crash, the node calls [`applied`](StateMachine::applied) and replays the entries
/// after that index.
///
/// If a call fails or panics, the node stops without making another, so it never asks to persist a partially applied
/// state. The state machine must not persist one on its own either, in `apply` or when dropped: the state on disk must
/// be the state at `applied`.
pub trait StateMachine: Send + 'static {
    /// Returns the last applied index. After a restart, this is the last index that was persisted.
    fn applied(&self) -> Index;

    /// Applies consecutive entries and returns one answer for each. The first entry has index `first`, which directly
    /// follows [`applied`](StateMachine::applied). A no-op entry ([`Payload::Noop`](raft_core::Payload::Noop)) or a
    /// membership change ([`Payload::Membership`](raft_core::Payload::Membership)) only advances `applied`, and its
    /// answer is ignored. Advance `applied` only once an entry has been applied.
    ///
    /// An invalid command is *not* an error: leave the state unchanged and report the problem in the answer. However, a
    /// command that another release might understand must be an error, or the two releases would diverge.
    ///
    /// # Errors
    ///
    /// Fails if the state cannot be stored, for example because the disk is full. The node then stops.
    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError>;

    /// Returns a point-in-time view of the state, unaffected by later entries. Commands wait for this call, but not
    /// while another thread serializes the view.
    ///
    /// # Errors
    ///
    /// As for [`apply`](StateMachine::apply).
    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError>;

    /// Replaces the state with data written by a [`SnapshotView`], which reflects the log up to `index`. This must be
    /// atomic: a crash before the next [`sync`](StateMachine::sync) must leave either the old or the new state. The
    /// node retains the snapshot.
    ///
    /// # Errors
    ///
    /// As for [`apply`](StateMachine::apply), or the data was not written by a view.
    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError>;

    /// Makes the applied state durable (fsync). The node calls this periodically and before a clean shutdown. Entries
    /// are already durable in the log, so this only shortens the replay at the next start.
    ///
    /// # Errors
    ///
    /// As for [`apply`](StateMachine::apply).
    fn sync(&mut self) -> Result<(), StateMachineError>;

    /// Applies entries without copying their commands out of the envelopes of the sessions. The node calls this instead of
    /// [`apply`](StateMachine::apply) if it has sessions. This and the following methods are optional optimisations.
    ///
    /// # Errors
    ///
    /// As for `apply`.
    fn apply_borrowed(
        &mut self,
        first: Index,
        entries: &[EntryRef<'_>],
    ) -> Result<Vec<Bytes>, StateMachineError> {
        self.apply(first, &entries.iter().map(EntryRef::to_entry).collect::<Vec<_>>())
    }

    /// Learns at a start that the entry at this index, which the state reflects, was a retry that was not applied.
    fn note_retry(&self, _index: Index) {}

    /// Lets a state whose values a restore may change report that, where its views would otherwise fail.
    #[doc(hidden)]
    fn report_changes_to(&mut self, _changes: Arc<RestoreChanges>) {}

    /// Returns work that shortens the next call of [`snapshot`](StateMachine::snapshot). Entries are applied while it runs.
    fn prepare_snapshot(&self) -> Option<Preparation> {
        None
    }

    /// Returns a view for a consistency check. Nobody calls its [`write_to`](SnapshotView::write_to).
    ///
    /// # Errors
    ///
    /// As for [`snapshot`](StateMachine::snapshot).
    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.snapshot()
    }

    /// Does what [`restore`](StateMachine::restore) does, with data that can be read more than once.
    ///
    /// # Errors
    ///
    /// As for `restore`.
    fn restore_stored(&mut self, index: Index, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.restore(index, &mut open()?)
    }
}

/// An entry, and the command that the state machine gets for it.
#[derive(Debug)]
pub struct EntryRef<'e> {
    pub(crate) entry: &'e Entry,
    /// The command, unless the entry has none or is a retry.
    pub command: Option<&'e [u8]>,
    /// Whether the sender has promised that its own program reads the command exactly as it is written.
    pub is_strict: bool,
}

impl<'e> EntryRef<'e> {
    /// Returns each entry with its whole command.
    pub fn all(entries: &'e [Entry]) -> Vec<EntryRef<'e>> {
        let whole = |entry: &'e Entry| {
            let command = match &entry.payload {
                Payload::Command(command) => Some(command.as_slice()),
                _ => None,
            };
            EntryRef { entry, command, is_strict: false }
        };
        entries.iter().map(whole).collect()
    }

    /// Returns whether the entry has a command that is not to be applied.
    pub fn is_retry(&self) -> bool {
        self.command.is_none() && matches!(self.entry.payload, Payload::Command(_))
    }

    fn to_entry(&self) -> Entry {
        let payload = match (self.command, &self.entry.payload) {
            (Some(command), _) => Payload::Command(command.into()),
            (None, Payload::Command(_)) => Payload::Noop,
            (None, other) => other.clone(),
        };
        Entry { term: self.entry.term, payload }
    }
}

/// Work for another thread, before a snapshot.
pub type Preparation = Box<dyn FnOnce() + Send>;

/// An immutable, point-in-time view of a state, from which a snapshot is written.
pub trait SnapshotView: Send {
    /// Returns the last index that the view reflects.
    fn index(&self) -> Index;

    /// Writes the state to `out`. Equal states must produce equal bytes on every server, unless
    /// [`write_canonical`](SnapshotView::write_canonical) is implemented.
    ///
    /// # Errors
    ///
    /// Any error from `out` or from the state's storage. The node discards this view and its output, raises
    /// [`Alarm::SnapshotFailed`](crate::Alarm::SnapshotFailed), and retries with a new view after a backoff of 2 to 32
    /// s. A panic stops the node.
    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError>;

    /// Writes the bytes that consistency checks compare. Equal states must produce equal bytes. They are never decoded,
    /// so a hash of the state is enough.
    ///
    /// # Errors
    ///
    /// As for [`write_to`](SnapshotView::write_to). The state is not compared this time.
    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_to(out)
    }

    /// Returns what [`write_canonical`](SnapshotView::write_canonical) leaves out.
    fn order(&self) -> Order {
        Order::InDigest
    }

    /// Does what [`write_to`](SnapshotView::write_to) does, once, for a caller that then calls
    /// [`verify_stored`](SnapshotView::verify_stored). A wrapper passes on both calls or neither.
    ///
    /// # Errors
    ///
    /// As for `write_to`.
    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_to(out)
    }

    /// Checks that the stored bytes restore this state. So they need not be in memory beside the copy that they become.
    ///
    /// # Errors
    ///
    /// As for [`write_to`](SnapshotView::write_to).
    fn verify_stored(&self, _open: Reopen<'_>) -> Result<(), StateMachineError> {
        Ok(())
    }
}

/// The order of the lists in a state. Health reports carry it, so variants and fields keep their places.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// The digest of the state covers it.
    #[default]
    InDigest,
    /// The digest leaves it out, and it is not compared.
    Unknown,
    /// The digest leaves it out.
    Known {
        /// A hash of what was taken for a list. Orders can be compared only if this is equal.
        basis: u128,
        /// A hash of the order.
        hash: u128,
    },
}

impl Order {
    /// Returns whether two orders can be compared, and differ.
    pub fn contradicts(self, other: Order) -> bool {
        match (self, other) {
            (Order::Known { basis: own, .. }, Order::Known { basis, .. }) => {
                own == basis && self != other
            }
            _ => false,
        }
    }
}
