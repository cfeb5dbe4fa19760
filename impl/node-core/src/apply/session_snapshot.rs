//! The sessions in a snapshot. These [`checksummed`] parts come before the bytes of the inner state:
//!
//! 1. The keys, if the table has them. The part has a format of its own.
//! 2. The rest of the `Table`.
//! 3. The answers, and then the hashes of the commands, which the snapshots of releases up to 0.6.0 lack.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use raft_core::{Bytes, Index};

use crate::decisions::key_table::StoredKeys;
use crate::decisions::session_table::Table;
use crate::storage::checksummed;
use crate::types::{Order, QueueMap, Reopen, SnapshotView, StateMachineError};

const KEYS_FORMAT: u8 = 2;

const DAMAGED: &str =
    "the client sessions in the snapshot are corrupt, or were written by another application";

/// What a snapshot has of the sessions.
#[derive(Default)]
pub(super) struct Restored {
    pub(super) table: Table,
    pub(super) answers: BTreeMap<Index, Bytes>,
    pub(super) hashes: BTreeMap<Index, u64>,
}

/// The encoded parts.
struct Parts {
    keys: Option<Vec<u8>>,
    table: Vec<u8>,
    answers: Vec<u8>,
}

fn read_parts(data: &mut dyn Read) -> io::Result<Parts> {
    let mut next = || checksummed::read_body(data, DAMAGED);
    let (keys, table) = match next()? {
        (KEYS_FORMAT, keys) => (Some(keys), next()?),
        table => (None, table),
    };
    match (table, next()?) {
        ((checksummed::FORMAT, table), (checksummed::FORMAT, answers)) => {
            Ok(Parts { keys, table, answers })
        }
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, DAMAGED)),
    }
}

pub(super) fn read(data: &mut dyn Read) -> io::Result<Restored> {
    let Parts { keys, table, answers } = read_parts(data)?;
    let decode = || -> Result<Restored, postcard::DeserializerError<_, _>> {
        let mut table: Table = postcard::from_bytes(&table)?;
        let keys = keys.map(|it| postcard::from_bytes::<StoredKeys>(&it)).transpose()?;
        table.keys = keys.map(Into::into);
        let (answers, rest) = postcard::take_from_bytes(&answers)?;
        let hashes = if rest.is_empty() { BTreeMap::new() } else { postcard::from_bytes(rest)? };
        Ok(Restored { table, answers, hashes })
    };
    decode().map_err(|_| io::Error::new(io::ErrorKind::InvalidData, DAMAGED))
}

/// Opens a snapshot at the bytes of the inner state.
pub(super) fn open_inner(open: Reopen<'_>) -> io::Result<Box<dyn Read>> {
    let mut data = open()?;
    read_parts(&mut data).map(|_| data)
}

/// Returns a view of a state that no client has written to yet.
pub fn with_empty_sessions(inner: Box<dyn SnapshotView>) -> io::Result<impl SnapshotView> {
    View::new(&Table::default(), inner)
}

pub(super) struct View {
    /// A copy, which is quicker to make than its encoding. Commands wait for it.
    keys: Option<StoredKeys>,
    table: Vec<u8>,
    pub(super) answers: QueueMap<Bytes>,
    pub(super) hashes: QueueMap<u64>,
    inner: Box<dyn SnapshotView>,
}

impl View {
    /// Returns a view without answers.
    pub(super) fn new(table: &Table, inner: Box<dyn SnapshotView>) -> io::Result<View> {
        let keys = table.keys.as_ref().map(|it| it.stored().clone());
        let (answers, hashes) = Default::default();
        Ok(View { keys, table: checksummed::encode(table)?, answers, hashes, inner })
    }

    fn write_table(&self, out: &mut dyn Write) -> io::Result<()> {
        if let Some(keys) = &self.keys {
            out.write_all(&checksummed::encode_as(KEYS_FORMAT, keys)?)?;
        }
        out.write_all(&self.table)
    }

    fn write_sessions(&self, out: &mut dyn Write) -> io::Result<()> {
        self.write_table(out)?;
        out.write_all(&checksummed::encode(&(&self.answers, &self.hashes))?)
    }
}

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.inner.index()
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_sessions(out)?;
        self.inner.write_to(out)
    }

    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_sessions(out)?;
        self.inner.write_unverified(out)
    }

    fn verify_stored(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        self.inner.verify_stored(&|| open_inner(open))
    }

    /// Leaves out the answers and hashes, which a server may have lost.
    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write_table(out)?;
        self.inner.write_canonical(out)
    }

    fn order(&self) -> Order {
        self.inner.order()
    }
}
