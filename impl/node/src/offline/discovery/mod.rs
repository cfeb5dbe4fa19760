//! Executes the [lifecycle](raft_node_core::decisions::lifecycle) where no node runs: the search of a server with an empty disk for its
//! cluster, and the offline operations.

mod error;
pub mod identity_file;
pub mod operations;
mod search;

pub use error::LifecycleError;
pub use search::find_identity;
