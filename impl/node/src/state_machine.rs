//! The state machine that a user of this library replicates.

use std::io::{self, Read, Write};

use raft_core::{Bytes, Entry, Index, Payload};
use serde::{Deserialize, Serialize};

/// The reason why a state machine cannot continue. The node stops on such an error.
pub type StateMachineError = Box<dyn std::error::Error + Send + Sync>;

/// Opens the stored bytes of a snapshot at their beginning, as often as it is called.
#[doc(hidden)]
pub type Reopen<'a> = &'a dyn Fn() -> io::Result<Box<dyn Read>>;

/// A deterministic state machine that reflects a prefix of the log.
///
/// The same entries must lead to the same state and the same answers on every server. So the state
/// must not depend on clocks, random numbers or anything else that is local. The node makes one
/// call at a time, in log order, without gaps or repetitions. The state on the disk may be older:
/// after a crash the node asks for [`applied`](StateMachine::applied), and applies the entries
/// after that index again.
///
/// After a call has failed or panicked, the node makes no further call and stops. So it never asks
/// for a half-applied state to be stored. The state machine must not store one by itself either, in
/// `apply` or when it is dropped: what is on its disk has to be the state at `applied`.
pub trait StateMachine: Send + 'static {
    /// Returns the last index that the state reflects. After a restart, this is the last index that
    /// survived.
    fn applied(&self) -> Index;

    /// Applies consecutive entries and returns one answer for each. The first entry has index
    /// `first`, which is the one after [`applied`](StateMachine::applied). A blank entry
    /// ([`Payload::Noop`](raft_core::Payload::Noop)) changes nothing but `applied`, and its answer
    /// is ignored. The same holds for a change of the members
    /// ([`Payload::Membership`](raft_core::Payload::Membership)). Raise `applied` only when an entry
    /// is applied.
    ///
    /// An invalid command is *not* an error. Every server applies it without a change of the state,
    /// and the answer reports that. But a command that another release may understand has to be an
    /// error: otherwise the states of the two releases differ.
    ///
    /// # Errors
    ///
    /// The state cannot be stored, for example because the disk is full. The node stops.
    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError>;

    /// Returns a view of the current state. The view does not change while later entries are
    /// applied. Commands wait for this call, and not for the view, which another thread writes.
    ///
    /// # Errors
    ///
    /// As for [`apply`](StateMachine::apply).
    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError>;

    /// Replaces the state by the data that a [`SnapshotView`] wrote. The data reflects the log up
    /// to `index`. After a crash before the next [`sync`](StateMachine::sync), the state must be
    /// either the old or the new one. The node still has the snapshot.
    ///
    /// # Errors
    ///
    /// As for [`apply`](StateMachine::apply), or the data was not written by a view.
    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError>;

    /// Makes the applied state durable. The node calls this from time to time and before a clean
    /// end. The log makes every entry durable anyway, so this only shortens the next start.
    ///
    /// # Errors
    ///
    /// As for [`apply`](StateMachine::apply).
    fn sync(&mut self) -> Result<(), StateMachineError>;

    /// Does what [`apply`](StateMachine::apply) does, with commands that are parts of their entries.
    #[doc(hidden)]
    fn apply_borrowed(
        &mut self,
        first: Index,
        entries: &[EntryRef<'_>],
    ) -> Result<Vec<Bytes>, StateMachineError> {
        self.apply(first, &entries.iter().map(EntryRef::to_entry).collect::<Vec<_>>())
    }

    /// Returns a view for a consistency check. Nobody calls its [`write_to`](SnapshotView::write_to).
    #[doc(hidden)]
    fn view_for_digest(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        self.snapshot()
    }

    /// Does what [`restore`](StateMachine::restore) does, with data that can be read more than once.
    #[doc(hidden)]
    fn restore_stored(&mut self, index: Index, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.restore(index, &mut open()?)
    }
}

/// An entry, and the command that the state machine gets for it.
#[doc(hidden)]
#[derive(Debug)]
pub struct EntryRef<'e> {
    pub(crate) entry: &'e Entry,
    pub command: Option<&'e [u8]>,
}

impl<'e> EntryRef<'e> {
    pub fn all(entries: &'e [Entry]) -> Vec<EntryRef<'e>> {
        let whole = |entry: &'e Entry| match &entry.payload {
            Payload::Command(command) => EntryRef { entry, command: Some(command.as_slice()) },
            _ => EntryRef { entry, command: None },
        };
        entries.iter().map(whole).collect()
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

/// A view of a state, which no longer changes.
pub trait SnapshotView: Send {
    /// Returns the last index that the view reflects.
    fn index(&self) -> Index;

    /// Writes the state to `out`. Equal states must produce equal bytes on every server, unless
    /// [`write_canonical`](SnapshotView::write_canonical) is implemented.
    ///
    /// # Errors
    ///
    /// Any error of `out` or of the storage of the state. The node drops this view with all that it has
    /// written, raises [`Alarm::SnapshotFailed`](crate::Alarm::SnapshotFailed), and takes another view
    /// after a pause of 2 to 32 s. A panic stops the node.
    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError>;

    /// Writes the bytes by which the servers compare their states. Equal states must produce equal bytes. Nothing
    /// reads them, so a hash of the state will do.
    ///
    /// # Errors
    ///
    /// As for [`write_to`](SnapshotView::write_to). The state is not compared this time.
    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_to(out)
    }

    /// Returns what [`write_canonical`](SnapshotView::write_canonical) leaves out.
    #[doc(hidden)]
    fn order(&self) -> Order {
        Order::InDigest
    }

    /// Does what [`write_to`](SnapshotView::write_to) does, once, for a caller that then calls
    /// [`verify_stored`](SnapshotView::verify_stored). A wrapper passes on both calls or neither.
    #[doc(hidden)]
    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_to(out)
    }

    /// Checks that the stored bytes restore this state. So they need not be in memory beside the copy that they become.
    #[doc(hidden)]
    fn verify_stored(&self, _open: Reopen<'_>) -> Result<(), StateMachineError> {
        Ok(())
    }
}

/// The order of the lists in a state. Health reports carry it, so variants and fields keep their places.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// The digest of the state covers it, as in all releases that report no order.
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
