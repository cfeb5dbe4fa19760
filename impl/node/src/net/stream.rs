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

/// Returns the name or the IP address in `host:port`.
pub(super) fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

/// Who is at the other end of a stream that the program has accepted. A greeting of anybody else is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Peer {
    /// The program has authenticated the server with this id.
    Id(u64),
    /// The program has authenticated the server with this address. A member cannot move to another address then.
    Address(String),
    /// The other end is believed to be the server that it claims to be. **Whoever can open such a stream can read and
    /// change the state.** This is for a private network, or after the check of a secret that only servers have.
    Trusted,
}

pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}
