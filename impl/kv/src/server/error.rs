//! The errors of a server, and their exit codes.

use std::io;
use std::net::SocketAddr;

use raft_node::LifecycleError;
use raft_node::NodeError;
use raft_node_core::storage::log_store::LogStoreError;
use tokio::task::JoinError;

use crate::config::KeyError;
use crate::store::StoreError;

/// The reason why a server does not start, or has stopped.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The configuration cannot be used.
    #[error("invalid configuration: {0}")]
    Config(#[from] KeyError),
    /// The server cannot listen on the address for clients or for health checks.
    #[error("cannot listen for {whom} on {address}: {error}")]
    Listen {
        /// The purpose of the address: `clients` or `health`.
        whom: &'static str,
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        error: io::Error,
    },
    /// The key-value store cannot be opened.
    #[error("{0}")]
    Store(#[from] StoreError),
    /// The node cannot start, or has failed.
    #[error("{0}{commands}", commands = commands_after(.0))]
    Node(#[from] NodeError),
    /// A recovery or salvage is not safe. Nothing was changed.
    #[error("{0}")]
    Refused(String),
    /// The threads of the runtime or the recorder of metrics cannot be set up.
    #[error("system error: {0}")]
    System(io::Error),
}

impl From<LifecycleError> for ServerError {
    fn from(error: LifecycleError) -> ServerError {
        match error {
            LifecycleError::Node(error) => ServerError::Node(error),
            refusal => ServerError::Refused(refusal.to_string()),
        }
    }
}

/// Returns the error for a thread that has ended without a result.
pub(super) fn lost(thread: JoinError) -> ServerError {
    ServerError::System(io::Error::other(thread))
}

/// Returns the commands that follow on an error of the node.
fn commands_after(error: &NodeError) -> &'static str {
    match error {
        NodeError::NoData { .. } => {
            ". Use `raftd init` for a new server, or `raftctl member replace` after data loss"
        }
        NodeError::OpenLog { error: LogStoreError::OtherFounders { .. }, .. } => {
            ". Use `raftctl member` to change the membership"
        }
        NodeError::OpenLog { error: LogStoreError::Damaged(_), .. } => {
            ". Use `raftctl member replace` to replace the server"
        }
        _ => "",
    }
}

impl ServerError {
    /// Returns the exit code of a program that ends with this error: 2 for the configuration (also
    /// if its members are not those of the data), 3 for the data or the disk, 4 for an address that
    /// is taken, 70 for an internal error of the server.
    pub fn exit_code(&self) -> u8 {
        match self {
            ServerError::Config(_)
            | ServerError::Node(
                NodeError::Config(_)
                | NodeError::OpenLog { error: LogStoreError::OtherFounders { .. }, .. },
            ) => 2,
            ServerError::Listen { .. } | ServerError::Node(NodeError::Listen { .. }) => 4,
            ServerError::Node(NodeError::Halt(_) | NodeError::Panicked(_))
            | ServerError::System(_) => 70,
            ServerError::Store(_) | ServerError::Node(_) | ServerError::Refused(_) => 3,
        }
    }
}
