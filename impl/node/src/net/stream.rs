//! What connections with and without TLS have in common.

use raft_core::NodeId;
use tokio::io::{AsyncRead, AsyncWrite};

/// Returns the name that a server's certificate must contain.
pub fn certificate_name(id: NodeId) -> String {
    format!("node-{}", id.0)
}

pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}
