//! The error of a search or of an offline operation.

use raft_node_core::NodeError;
use raft_node_core::decisions::lifecycle::Obstacle;
use raft_node_core::decisions::lifecycle::offline::Refusal;

/// The reason why a search or an operation has failed.
#[derive(Debug, thiserror::Error)]
pub enum LifecycleError {
    /// The options, the disk or the port are at fault.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The time is over, at this obstacle.
    #[error(transparent)]
    GaveUp(Obstacle),
    /// The operation is not safe.
    #[error(transparent)]
    Refused(#[from] Refusal),
}
