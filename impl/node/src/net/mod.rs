//! Connections between servers, which carry frames over TCP, over TLS, or over the streams of the program.
//!
//! Each server dials every other server, and sends its messages on the connection that it dialled.
//! So a pair of servers has two connections, each of which carries frames in one direction after the [handshake], in
//! which both ends learn who the other is. A snapshot is sent on a separate connection, so that it does not delay
//! messages.

mod address;
#[cfg(feature = "tls")]
#[doc(hidden)]
pub mod certificates;
mod connection;
mod connector;
mod dial;
mod fallback_addresses;
mod handshake;
mod incoming;
mod inquirer;
mod known_peers;
mod listen;
mod progress;
mod refusals;
mod resolver;
mod shared_lifecycle;
mod shared_monitor;
mod snapshot;
mod stream;
#[cfg(all(test, feature = "tls"))]
mod tests;
#[cfg_attr(not(feature = "tls"), path = "no_tls.rs")]
mod tls;
mod transport;
mod transport_check;

use std::io;
use std::time::Duration;

pub use address::{AddressError, HostPort, host};
use connection::Connection;
pub(crate) use connector::Connector;
pub(crate) use dial::{DialContext, Dialler, Link};
pub(crate) use handshake::handshake_unidentified;
pub(crate) use incoming::{Incoming, Opening};
pub(crate) use inquirer::{Inquirer, LISTENING, REPEAT, WARNING};
pub(crate) use known_peers::{KnownPeers, PEERS_FILE};
pub(crate) use listen::Listener;
use raft_node_core::decisions::lifecycle::handshake::Mismatch;
use raft_node_core::messages::wire::WireError;
use raft_node_core::metrics::ServiceScope;
pub(crate) use refusals::{By, Refusals, printable};
pub(crate) use shared_lifecycle::SharedLifecycle;
pub(crate) use shared_monitor::SharedMonitor;
use snapshot::Reception;
pub(crate) use snapshot::SnapshotLink;
pub(crate) use stream::Naming;
pub use stream::{Peer, certificate_name};
pub use tls::Security;
pub use transport::Transport;

/// The time limit for each step of a handshake: connecting, TLS, the inquiry and the hello. None takes more than two
/// round trips. The first lookup of a host name has its own limit.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum length of the body of a frame in a handshake, in bytes.
const MAX_HANDSHAKE_FRAME: usize = 4096;

/// The number of bytes from which on a frame is large: its task then lets the others of its thread take their turn.
const LARGE: usize = 256 << 10;

/// The reason why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NetError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("{0}")]
    Wire(#[from] WireError),
    #[error("the peer did not respond within {} s", .0.as_secs())]
    Slow(Duration),
    #[error("{0}")]
    Handshake(#[from] listen::HandshakeError),
    #[error("rejected by the peer: {0}")]
    Refused(String),
    /// A refusal by a server that may not be the intended one, and so says nothing about this server.
    #[error("rejected by the peer: {0}")]
    Stranger(String),
    /// This server's own verdict on the server that it has dialled.
    #[error("{0}")]
    Mismatch(#[from] Mismatch),
    #[error("the server at this address has no data yet")]
    Empty,
    #[error("protocol error: the peer sent an unexpected frame")]
    OutOfTurn,
    #[error("{0}")]
    Snapshot(#[from] raft_node_core::SnapshotError),
}

impl NetError {
    /// Returns a label for metrics.
    fn label(&self) -> &'static str {
        match self {
            NetError::Io(_) => "broken",
            NetError::Wire(error) => error.label(),
            NetError::Slow(_) => "slow",
            NetError::Handshake(objection) => objection.label(),
            NetError::Mismatch(mismatch) => mismatch.label(),
            NetError::Refused(_) | NetError::Stranger(_) => "refused",
            NetError::OutOfTurn | NetError::Empty => "out_of_turn",
            NetError::Snapshot(_) => "snapshot",
        }
    }

    /// Returns whether the other end has closed the connection in an orderly way.
    fn is_closed(&self) -> bool {
        matches!(self, NetError::Io(error) if error.kind() == io::ErrorKind::UnexpectedEof)
    }
}

/// Fails if `waiting` takes longer than `limit`.
async fn within<T, E: Into<NetError>>(
    limit: Duration,
    waiting: impl Future<Output = Result<T, E>>,
) -> Result<T, NetError> {
    let result = tokio::time::timeout(limit, waiting).await;
    result.map_err(|_| NetError::Slow(limit))?.map_err(Into::into)
}

/// Runs file operations on a thread where they do not delay other tasks.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let scope = ServiceScope::current();
    tokio::task::spawn_blocking(|| scope.run(work)).await.map_err(|error| {
        match error.try_into_panic() {
            // The calling task has to panic as well.
            Ok(panic) => std::panic::resume_unwind(panic),
            Err(error) => io::Error::other(error),
        }
    })
}
