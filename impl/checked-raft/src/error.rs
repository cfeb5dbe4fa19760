//! The error of the calls that concern a server as a whole.

use raft_node::LifecycleError;
use raft_node::{BackupError, CallError, NodeError};

/// An error from opening, backing up, restoring or recovering a server.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServiceError {
    /// A problem with the configuration, the stored data, the port or the state machine.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A server without data, or a bootstrap, timed out before there was a cluster. Contains what it was waiting for.
    #[error("found no cluster: {0}")]
    NoCluster(String),
    /// A backup failed because the cluster did not confirm that the state is current, or the snapshot was not stored.
    #[error(transparent)]
    Call(#[from] CallError),
    /// A backup was rejected, or could not be read or written.
    #[error(transparent)]
    Backup(BackupError),
    /// A bootstrap, restore, recovery or move could cause a split brain or spread a diverged state, or an index names the
    /// wrong entry. Contains the reason and the remedy.
    #[error("{0}. Nothing was changed")]
    Refused(String),
}

impl From<BackupError> for ServiceError {
    fn from(error: BackupError) -> ServiceError {
        match error {
            BackupError::Node(error) => ServiceError::Node(error),
            error => ServiceError::Backup(error),
        }
    }
}

impl From<LifecycleError> for ServiceError {
    fn from(error: LifecycleError) -> ServiceError {
        match error {
            LifecycleError::Node(error) => ServiceError::Node(error),
            LifecycleError::GaveUp(obstacle) => ServiceError::NoCluster(obstacle.to_string()),
            LifecycleError::Refused(refusal) => ServiceError::Refused(refusal.to_string()),
        }
    }
}
