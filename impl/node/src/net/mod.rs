//! Connections between servers, which carry frames over TCP, over TLS, or over the streams of the program.
//!
//! Each server dials every other server, and sends its messages on the connection that it dialled.
//! So a pair of servers has two connections, each of which carries frames in one direction after the
//! *greeting*: the [handshake] in which both ends learn who the other is. A snapshot is
//! sent on a separate connection, so that it does not delay messages.

mod address;
#[cfg(feature = "tls")]
#[doc(hidden)]
pub mod certificates;
mod connector;
mod dial;
mod fallback_addresses;
mod handshake;
mod incoming;
mod inquirer;
mod known_peers;
mod listen;
mod refusals;
mod resolver;
mod shared_lifecycle;
mod shared_monitor;
mod snapshot;
pub mod snapshot_transfer;
mod stream;
#[cfg(all(test, feature = "tls"))]
mod tests;
#[cfg_attr(not(feature = "tls"), path = "no_tls.rs")]
mod tls;
mod transport;
mod transport_check;

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};

pub use address::{AddressError, HostPort, host};
pub(crate) use connector::{Connector, ListenError};
pub(crate) use dial::{DialContext, Dialler, Link};
pub(crate) use handshake::greet_unidentified;
pub(crate) use incoming::{Incoming, Opening};
pub(crate) use inquirer::{Inquirer, LISTENING, REPEAT};
pub(crate) use known_peers::{KnownPeers, PEERS_FILE};
pub(crate) use listen::Listener;
pub(crate) use refusals::{By, Refusals, printable};
pub(crate) use shared_lifecycle::SharedLifecycle;
pub(crate) use shared_monitor::SharedMonitor;
use snapshot::Reception;
pub(crate) use snapshot::SnapshotLink;
pub(crate) use stream::Naming;
use stream::Stream;
pub use stream::{Peer, certificate_name};
pub use tls::Security;
pub use transport::Transport;

use crate::decisions::lifecycle::handshake::Mismatch;
use crate::messages::flow_control::Reassembly;
use crate::messages::tag;
use crate::messages::wire::{self, Frame, HEADER, Header, WireError};
use crate::metrics::ServiceScope;
use crate::types::Scratch;

/// The time limit for the whole greeting, with connecting. The first lookup of a host name has its own.
const GREETING: Duration = Duration::from_secs(3);

/// The maximum length of the body of a frame in a greeting, in bytes.
const MAX_GREETING: usize = 4096;

/// The number of bytes from which on a frame is large: its task then lets the others of its thread take their turn.
const LARGE: usize = 256 << 10;

/// The answer to a [ping](crate::messages::flow_control::PING).
const PONG: u8 = 0;

/// The reason why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NetError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("{0}")]
    Wire(#[from] WireError),
    #[error("the peer did not respond within {} s", GREETING.as_secs())]
    Slow,
    #[error("{0}")]
    Greeting(#[from] listen::GreetingError),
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
    Snapshot(#[from] crate::types::SnapshotError),
}

impl NetError {
    /// Returns a label for metrics.
    fn label(&self) -> &'static str {
        match self {
            NetError::Io(_) => "broken",
            NetError::Wire(error) => error.label(),
            NetError::Slow => "slow",
            NetError::Greeting(objection) => objection.label(),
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

/// A connection that carries frames.
pub(crate) struct Connection {
    /// Header and body of a short frame are read with one system call.
    stream: BufReader<Box<dyn Stream>>,
    buffer: Vec<u8>,
    /// The bytes that were sent since the last keepalive.
    unprobed: usize,
    /// Whether the other end is known to answer keepalives.
    answers_pings: bool,
}

impl Connection {
    fn new(stream: Box<dyn Stream>) -> Connection {
        let stream = BufReader::new(stream);
        Connection { stream, buffer: Vec::new(), unprobed: 0, answers_pings: false }
    }

    /// Refuses a greeting.
    async fn refuse(&mut self, why: String, is_removed: bool) -> Result<(), NetError> {
        self.buffer.clear();
        wire::encode(&Frame::Refused(why), &mut self.buffer);
        if is_removed {
            wire::encode_body(&tag::REMOVED, &mut self.buffer);
        }
        self.send_buffer().await
    }

    /// Waits for a pong, which is all that the receiver of messages says.
    async fn receive_pong(&mut self) -> Result<(), NetError> {
        if self.stream.read_u8().await? == PONG { Ok(()) } else { Err(NetError::OutOfTurn) }
    }

    async fn send_pong(&mut self) -> Result<(), NetError> {
        self.send_other(|out| out.push(PONG)).await
    }

    async fn send_keepalive(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Result<(), NetError> {
        self.unprobed = 0;
        self.send_other(encode).await
    }

    /// Sends one frame.
    async fn send(&mut self, frame: &Frame) -> Result<(), NetError> {
        self.send_other(|out| wire::encode(frame, out)).await
    }

    /// Sends the bytes that `encode` writes.
    async fn send_other(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Result<(), NetError> {
        self.buffer.clear();
        encode(&mut self.buffer);
        self.send_buffer().await
    }

    async fn send_buffer(&mut self) -> Result<(), NetError> {
        self.stream.write_all(&self.buffer).await?;
        self.stream.flush().await?;
        self.unprobed = self.unprobed.saturating_add(self.buffer.len());
        // The memory for a large batch must not be kept forever.
        self.buffer.clear();
        self.buffer.shrink_to(2 * LARGE);
        Ok(())
    }

    /// Ends the sending direction, and waits until the other side closes the connection or has sent as
    /// much as a greeting takes. If this side closed it with bytes unread, the other side could lose the
    /// last frame.
    async fn finish(&mut self) {
        // A connection that is broken already is finished as well.
        let _ = self.stream.shutdown().await;
        let mut rest = (&mut self.stream).take(MAX_GREETING as u64);
        let _ = tokio::io::copy(&mut rest, &mut tokio::io::sink()).await;
    }

    /// Receives one frame, whose body is at most `limit` bytes long.
    async fn receive(&mut self, limit: usize) -> Result<Frame, NetError> {
        let mut header = [0; HEADER];
        self.stream.read_exact(&mut header).await?;
        let header = Header::decode(header)?;
        if header.length > limit {
            let announced = u32::try_from(header.length).unwrap_or(u32::MAX);
            return Err(WireError::TooLong(announced).into());
        }
        self.buffer.resize(header.length, 0);
        self.stream.read_exact(&mut self.buffer).await?;
        let frame = header.decode_body(&self.buffer)?;
        self.buffer.shrink_to(LARGE);
        if header.length >= LARGE {
            tokio::task::yield_now().await;
        }
        Ok(frame)
    }

    /// Receives one frame, whole or in fragments. A body that is no [`Frame`] is left in the buffer.
    async fn receive_whole(
        &mut self,
        fragments: &mut Reassembly,
    ) -> Result<Option<Frame>, NetError> {
        loop {
            let mut received = self.receive(wire::MAX_BODY).await;
            if matches!(received, Err(NetError::Wire(WireError::Body)))
                && Reassembly::is_fragment(&self.buffer)
            {
                let Some((header, frame)) = fragments.add(&self.buffer)? else { continue };
                let frame = Scratch::from(frame);
                received = header.decode_body(&frame[HEADER..]).map_err(NetError::Wire);
                if received.is_err() {
                    frame[HEADER..].clone_into(&mut self.buffer);
                }
                tokio::task::yield_now().await;
            }
            return match received {
                Err(NetError::Wire(WireError::Body)) => Ok(None),
                received => received.map(Some),
            };
        }
    }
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
