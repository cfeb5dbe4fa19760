//! The error type of a node.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use raft_core::HaltReason;

use crate::apply::applier::ApplyError;
use crate::storage::directory::is_damage;
use crate::storage::log_store::LogStoreError;
use crate::types::SnapshotError;

/// An error that prevents a node from starting, or that stopped it.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// The options are invalid.
    #[error("invalid configuration: {0}")]
    Config(String),
    /// The server cannot listen on the address.
    #[error("cannot listen for other servers on {address}: {error}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        error: io::Error,
    },
    /// A file or directory cannot be created or opened.
    #[error("{}: {error}", path.display())]
    File {
        /// The path of the file or directory.
        path: PathBuf,
        /// The cause.
        error: io::Error,
    },
    /// The data directory is not initialized, and the node was not asked to initialize it.
    #[error(
        "there is no data in {}. If the server is new, initialize its data directory. If its data \
         was lost, it has forgotten its vote and what it has acknowledged: replace it with a \
         server that has a new id",
        path.display()
    )]
    NoData {
        /// The directory.
        path: PathBuf,
    },
    /// The data directory already contains data.
    #[error("{} already contains data. Nothing was changed", path.display())]
    DataExists {
        /// The directory.
        path: PathBuf,
    },
    /// A restore from backup or an import was interrupted.
    #[error(
        "a restore or import into {} was interrupted or failed. Remove the directory, and restore or import again",
        path.display()
    )]
    UnfinishedData {
        /// The directory.
        path: PathBuf,
    },
    /// The log cannot be opened.
    #[error("cannot open the log {}: {error}", path.display())]
    OpenLog {
        /// The file.
        path: PathBuf,
        /// The cause.
        error: LogStoreError,
    },
    /// A membership configuration, in the log or from the leader, cannot be decoded. The node needs it to know which
    /// servers were removed.
    #[error(
        "the cluster membership is stored in a format that this binary cannot read; run the \
         release that wrote it. Nothing acknowledged is lost"
    )]
    UnknownMembers,
    /// A log write failed. The disk is in the same condition as after a crash.
    #[error("cannot write the log: {0}. The server stops; nothing acknowledged is lost")]
    Disk(LogStoreError),
    /// The state machine cannot continue.
    #[error("{0}. The server stops; nothing acknowledged is lost")]
    Apply(#[from] ApplyError),
    /// The snapshot on which the log builds cannot be read at startup.
    #[error(
        "cannot read the snapshot that the log builds on: {0}. Put the original file back, or \
         make it readable for this user. The log is unusable without it; do not remove any other \
         file"
    )]
    OpenSnapshot(SnapshotError),
    /// A snapshot cannot be written, read or removed.
    #[error("snapshot: {0}")]
    Snapshot(#[from] SnapshotError),
    /// A thread or task of the node panicked. Contains its name and the panic message.
    #[error(
        "{0}; this is a bug in the state machine or the library. The server stops; nothing acknowledged is lost"
    )]
    Panicked(String),
    /// The state of the node, or of its disk, is inconsistent.
    #[error(
        "the server's Raft state is inconsistent ({0:?}); continuing could lose data. Keep its \
         data directory for an investigation, and replace the server"
    )]
    Halt(HaltReason),
}

impl NodeError {
    /// Returns the file that is corrupt or missing, if an error of reading a server's data says so. An unknown format, a
    /// lack of permissions and the data of another server are not damage.
    #[doc(hidden)]
    pub fn damaged_file(&self) -> Option<&Path> {
        match self {
            NodeError::OpenLog { path, error: LogStoreError::Damaged(_) }
            | NodeError::OpenSnapshot(SnapshotError::Damaged { path, .. })
            | NodeError::NoData { path } => Some(path),
            NodeError::OpenLog { path, error: LogStoreError::Io(error) }
            | NodeError::OpenSnapshot(SnapshotError::Io { path, error })
            | NodeError::File { path, error } => is_damage(error).then_some(path),
            _ => None,
        }
    }

    /// Returns a function that adds a path to an error of the operating system.
    #[doc(hidden)]
    pub fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> NodeError {
        |error| NodeError::File { path: path.into(), error }
    }
}
