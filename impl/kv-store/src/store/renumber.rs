//! A snapshot of the same state at a later index. Only its header differs: versions and sessions stay as they are.

use std::io::{self, Write};

use raft_core::Index;
use raft_node_core::{SnapshotView, StateMachineError};

use super::error::SnapshotError;
use super::restore::SnapshotReader;
use super::snapshot::MAGIC;

/// The place of the index in the header, behind the magic and the format.
const INDEX_AT: usize = MAGIC.len() + size_of::<u32>();
const HEADER: usize = INDEX_AT + size_of::<u64>();

/// The [`Renumber`](raft_node_core::storage::index_gap::Renumber) of the key-value store.
pub fn renumber(view: Box<dyn SnapshotView>, index: Index) -> Box<dyn SnapshotView> {
    Box::new(Renumbered { view, index })
}

struct Renumbered {
    view: Box<dyn SnapshotView>,
    index: Index,
}

impl SnapshotView for Renumbered {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        let mut out =
            NewHeader { out, header: Vec::new(), from: self.view.index(), to: self.index };
        self.view.write_to(&mut out)?;
        if out.header.len() < HEADER {
            return Err(SnapshotError::NotASnapshot.into());
        }
        Ok(())
    }
}

/// Passes a snapshot on, with another index in its header.
struct NewHeader<'w> {
    out: &'w mut dyn Write,
    header: Vec<u8>,
    from: Index,
    to: Index,
}

impl Write for NewHeader<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let taken = data.len().min(HEADER - self.header.len());
        if taken == 0 {
            return self.out.write(data);
        }
        self.header.extend(&data[..taken]);
        if self.header.len() == HEADER {
            // Another format may have its index elsewhere.
            SnapshotReader::new(self.from, &mut self.header.as_slice())
                .map_err(io::Error::other)?;
            self.header[INDEX_AT..].copy_from_slice(&self.to.0.to_le_bytes());
            self.out.write_all(&self.header)?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
