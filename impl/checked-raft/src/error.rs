//! The error of the calls that concern a server as a whole.

use raft_node::discovery::SearchError;
use raft_node::{BackupError, CallError, NodeError};

/// The reason why a server was not opened, backed up, restored or recovered.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServiceError {
    /// The configuration, the data, the port or the state is at fault.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A server without data could neither found nor join a cluster in time. Contains what it has waited for.
    #[error("this server has no data, and has found no cluster: {0}")]
    NoCluster(String),
    /// The cluster did not confirm the state for a backup, or no snapshot of it was stored.
    #[error(transparent)]
    Call(#[from] CallError),
    /// A backup is refused, or cannot be transferred.
    #[error(transparent)]
    Backup(BackupError),
}

impl From<BackupError> for ServiceError {
    fn from(error: BackupError) -> ServiceError {
        match error {
            BackupError::Node(error) => ServiceError::Node(error),
            error => ServiceError::Backup(error),
        }
    }
}

impl ServiceError {
    pub(crate) fn of_search(error: SearchError) -> ServiceError {
        match error {
            SearchError::Node(error) => ServiceError::Node(error),
            SearchError::GaveUp(obstacle) => ServiceError::NoCluster(obstacle.to_string()),
        }
    }
}
