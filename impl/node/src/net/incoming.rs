//! A connection that another server has opened, up to its first frame.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Mutex;

use raft_node_core::messages::inquiry::{Answer, Inquiry, Sender};
use raft_node_core::messages::wire::{Frame, Hello, WireError};
use raft_node_core::metrics::rejected_frame;
use raft_node_core::threads::lock::Locked as _;
use tokio::sync::watch;
use tracing::{debug, warn};

use super::progress::Arrivals;
use super::stream::{Naming, Peer, Stream};
use super::tls::Certificate;
use super::{Connection, MAX_HANDSHAKE_FRAME, NetError};

/// The maximum number of connections that may be in their handshake at once.
pub(super) const MAX_HANDSHAKES: usize = 256;

/// What is known of the other end, apart from its own claims.
pub(super) enum Credentials {
    /// The certificate that it has presented, if any.
    Tls(Option<Certificate>, Naming),
    Named(Peer),
}

/// The first frame of a connection.
pub(crate) enum Opening {
    Hello(Hello),
    Inquiry(Inquiry),
}

impl Opening {
    pub(crate) fn cluster(&self) -> &str {
        let (Opening::Hello(Hello { cluster, .. }) | Opening::Inquiry(Inquiry { cluster, .. })) =
            self;
        cluster
    }
}

/// A connection whose first frame has no answer yet.
pub(crate) struct Incoming {
    pub(crate) opening: Opening,
    pub(super) connection: Connection,
    pub(super) arrivals: Arrivals,
    pub(super) credentials: Credentials,
    pub(super) ip: Option<IpAddr>,
    pub(super) place: Place,
}

impl Incoming {
    pub(super) async fn read(
        stream: Box<dyn Stream>,
        arrivals: Arrivals,
        credentials: Credentials,
        ip: Option<IpAddr>,
        place: Place,
    ) -> Result<Incoming, NetError> {
        let mut connection = Connection::new(stream);
        let opening = match connection.receive(MAX_HANDSHAKE_FRAME).await {
            Ok(Frame::Hello(hello)) => Ok(Opening::Hello(hello)),
            Ok(_) => Err(NetError::OutOfTurn),
            Err(NetError::Wire(WireError::Body)) => Inquiry::decode(&connection.reader.body)
                .map(Opening::Inquiry)
                .map_err(NetError::Wire),
            Err(error) => Err(error),
        };
        let opening = match opening {
            Ok(opening) => opening,
            Err(error @ NetError::Wire(WireError::Version(_) | WireError::OldRelease)) => {
                // A server of this version reads the reason. A server of another version sees in the
                // first byte of the answer which version this is.
                warn!(%error, "rejected a peer connection");
                connection.send(&Frame::Refused(error.to_string())).await?;
                connection.finish().await;
                return Err(error);
            }
            Err(error) => return Err(error),
        };
        Ok(Incoming { opening, connection, arrivals, credentials, ip, place })
    }

    /// Returns who has sent an inquiry to `cluster`. With TLS, only the holder of a certificate is believed.
    pub(crate) fn sender(&self, cluster: &str) -> Sender {
        let is_believed = !matches!(self.credentials, Credentials::Tls(None, _));
        match &self.opening {
            Opening::Inquiry(it) if is_believed && it.cluster == cluster => it.sender.clone(),
            _ => Sender::Anonymous,
        }
    }

    /// Returns the address that the sender of an inquiry has dialled.
    pub(crate) fn dialled(&self) -> Option<&str> {
        if let Opening::Inquiry(it) = &self.opening { Some(&it.to) } else { None }
    }

    /// Answers the inquiry of a peer, and returns the hello that follows, unless the peer hangs up.
    pub(super) async fn await_hello(&mut self, answer: &Answer) -> Result<Option<Hello>, NetError> {
        self.connection.writer.send_other(|out| answer.encode(out)).await?;
        match self.connection.receive(MAX_HANDSHAKE_FRAME).await {
            Ok(Frame::Hello(hello)) => Ok(Some(hello)),
            Err(error) if error.is_closed() => Ok(None),
            other => Err(other.err().unwrap_or(NetError::OutOfTurn)),
        }
    }

    /// Answers an inquiry, as a server of `cluster`.
    pub(crate) async fn answer(mut self, cluster: &str, answer: &Answer) -> Result<(), NetError> {
        if self.opening.cluster() == cluster {
            self.connection.writer.send_other(|out| answer.encode(out)).await?;
        } else {
            self.connection
                .send(&Frame::Refused(format!("cluster name mismatch: this is {cluster:?}")))
                .await?;
        }
        self.connection.finish().await;
        Ok(())
    }
}

/// The places for connections that are in their handshake. The oldest is first.
#[derive(Default)]
pub(super) struct Places(Mutex<VecDeque<watch::Sender<()>>>);

/// A place is free again when all of its clones are dropped.
#[derive(Clone)]
pub(super) struct Place(watch::Receiver<()>);

impl Places {
    /// If all places are taken, the oldest handshake gives way. A handshake ends within a few round trips, so it gets
    /// through while silent connections fill them.
    pub(super) fn take(&self) -> Place {
        let (mut taken, (sender, place)) = (self.0.locked(), watch::channel(()));
        taken.retain(|it| !it.is_closed());
        if taken.len() >= MAX_HANDSHAKES {
            taken.pop_front();
        }
        taken.push_back(sender);
        Place(place)
    }
}

/// Runs a part of a handshake while it has its place, and counts a failure.
pub(super) async fn run_handshake(
    mut place: Place,
    part: impl Future<Output = Result<(), NetError>>,
) {
    tokio::select! {
        biased;
        result = part => if let Err(error) = result {
            rejected_frame(error.label()).increment(1);
            debug!(%error, "rejected an incoming connection");
        },
        _ = place.0.changed() => rejected_frame("too_many_connections").increment(1),
    }
}
