//! The name of a snapshot, and the errors of snapshots.

use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, io};

use raft_core::{Bytes, Index, LogPosition, Snapshot, Term};
use serde::{Deserialize, Serialize};

use super::StateMachineError;

/// The name of a snapshot's file, which describes the contents of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotName {
    /// The position of the last entry that the snapshot covers.
    pub last_included: LogPosition,
    /// The length of the file, in bytes.
    pub length: u64,
    /// The CRC-32 of the file.
    pub checksum: u32,
}

impl SnapshotName {
    /// Returns the name as the handle that raft-core carries.
    pub fn handle(&self) -> Bytes {
        Bytes::from(self.to_string().as_str())
    }

    /// Returns the name in a snapshot's handle.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::BadName`] if the handle is not a name, or is the name for another position.
    pub fn of(snapshot: &Snapshot) -> Result<SnapshotName, SnapshotError> {
        let bad = || SnapshotError::BadName(snapshot.handle.to_string());
        let text = std::str::from_utf8(snapshot.handle.as_slice()).map_err(|_| bad())?;
        let name: SnapshotName = text.parse().map_err(|()| bad())?;
        let position =
            LogPosition { term: snapshot.last_included_term, index: snapshot.last_included_index };
        if name.last_included == position { Ok(name) } else { Err(bad()) }
    }
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SnapshotName { last_included: LogPosition { term, index }, length, checksum } = self;
        write!(f, "snapshot-{index}-{term}-{length}-{checksum:08x}")
    }
}

impl FromStr for SnapshotName {
    type Err = ();

    fn from_str(text: &str) -> Result<SnapshotName, ()> {
        let mut parts = text.strip_prefix("snapshot-").ok_or(())?.split('-');
        let mut number = || parts.next().ok_or(())?.parse::<u64>().map_err(|_| ());
        let (index, term, length) = (Index(number()?), Term(number()?), number()?);
        let checksum = u32::from_str_radix(parts.next().ok_or(())?, 16).map_err(|_| ())?;
        let name = SnapshotName { last_included: LogPosition { term, index }, length, checksum };
        // Only the output of `Display` is accepted, so that a name from the network cannot be a
        // path.
        if name.to_string() == text { Ok(name) } else { Err(()) }
    }
}

/// An error of a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The handle is not the name of a snapshot, or is the name of another snapshot.
    #[error(
        "\"{0}\" is not the name of this snapshot. Snapshot files must keep their original names"
    )]
    BadName(String),
    /// The contents of a file do not match its name.
    #[error("{} is corrupt: {reason}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The mismatch.
        reason: String,
    },
    /// The state machine could not be written or read.
    #[error("state machine error: {0}")]
    StateMachine(StateMachineError),
    /// The file system failed.
    #[error("{}: {error}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        error: io::Error,
    },
}

impl SnapshotError {
    /// Returns whether a file could not grow. That has harmed nothing, and may be different later.
    pub fn is_lack_of_space(&self) -> bool {
        use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
        matches!(self, SnapshotError::Io { error, .. }
            if matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge))
    }
}
