//! The types that openraft is generic over.

use std::sync::Arc;

openraft::declare_raft_types!(
    /// A command is shared, so that the log's cache does not copy it for each follower.
    pub(crate) Types: D = Arc<str>, R = u64, Node = openraft::EmptyNode
);
