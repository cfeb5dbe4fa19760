//! What all kinds of connections have in common.

use raft_core::NodeId;
use tokio::io::{AsyncRead, AsyncWrite};

/// Returns the name that a server's certificate must contain.
pub fn certificate_name(id: NodeId) -> String {
    format!("node-{}", id.0)
}

/// What the certificate of a server has to name.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Naming {
    /// Its [id](certificate_name).
    Id,
    /// The host in its address. An id that a server draws is not known when its certificate is issued.
    Host,
}

/// The identity of the remote end of an accepted stream. A handshake that claims another identity is rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Peer {
    /// The application has authenticated the server with this id.
    Id(u64),
    /// The application has authenticated the server with this address. Members then cannot change their addresses.
    Address(String),
    /// The remote end's claimed identity is trusted. **Anyone who can open such a stream can read and modify the
    /// state.** Use this on a private network, or after verifying a secret that only the servers share.
    Trusted,
}

pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}
