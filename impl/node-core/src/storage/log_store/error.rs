//! Why a log is refused.

use std::collections::BTreeSet;
use std::io;

use raft_core::NodeId;

use super::record::{FORMAT, SECTOR};
use crate::types::{Identity, ids};

/// The reason why a log cannot be opened or written.
#[derive(Debug, thiserror::Error)]
pub enum LogStoreError {
    /// Another process has the log open.
    #[error(
        "another process is using the log; stop that process, or choose another data directory"
    )]
    InUse,
    /// The log belongs to another server.
    #[error(
        "the log belongs to {} of cluster \"{}\", not to {} of cluster \"{}\"; check the \
         configuration, or choose another data directory",
        found.node, found.cluster, wanted.node, wanted.cluster
    )]
    Foreign {
        /// The identity on the disk.
        found: Box<Identity>,
        /// The identity that was wanted.
        wanted: Box<Identity>,
    },
    /// The identity, which contains the name of the cluster, does not fit into a sector.
    #[error(
        "the log's identity header does not fit into {SECTOR} bytes; choose a shorter cluster name"
    )]
    IdentityTooLong,
    /// The log belongs to the right server, but to a cluster with other initial members.
    #[error(
        "the log belongs to a cluster with the initial members {}, but the configuration lists \
         {}. Nothing was changed; configure the original ids, and add or remove members while the \
         cluster runs",
        ids(found),
        ids(wanted)
    )]
    OtherFounders {
        /// The initial members on the disk.
        found: BTreeSet<NodeId>,
        /// The initial members that were wanted.
        wanted: BTreeSet<NodeId>,
    },
    /// The log was written in another layout.
    #[error(
        "the log has format version {0}, but this binary reads versions 2 and {FORMAT}. Nothing \
         was changed; run the release that wrote it"
    )]
    Format(u32),
    /// The contents of the log are inconsistent.
    #[error(
        "the log is corrupt: {0}. Nothing was changed. Replace the server with one that has a new \
         id; if no server can start, salvage one. Do not restore an older copy of its files: that \
         copy lacks votes and acknowledged writes"
    )]
    Damaged(String),
    /// The disk or the file system failed.
    #[error("{0}")]
    Io(io::Error),
}

impl From<io::Error> for LogStoreError {
    fn from(error: io::Error) -> LogStoreError {
        match error.kind() {
            io::ErrorKind::ResourceBusy => LogStoreError::InUse,
            _ => LogStoreError::Io(error),
        }
    }
}

impl Identity {
    /// Checks that this is the wanted identity, except for the backup and the name of the disk.
    pub(super) fn check(&self, wanted: &Identity) -> Result<(), LogStoreError> {
        if (&self.cluster, self.node) != (&wanted.cluster, wanted.node) {
            let (found, wanted) = (Box::new(self.clone()), Box::new(wanted.clone()));
            return Err(LogStoreError::Foreign { found, wanted });
        }
        if self.founders != wanted.founders {
            let (found, wanted) = (self.founders.clone(), wanted.founders.clone());
            return Err(LogStoreError::OtherFounders { found, wanted });
        }
        Ok(())
    }
}
