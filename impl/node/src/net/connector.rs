//! Where connections come from: the node's own TCP port, or the program's transport.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use raft_core::NodeId;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tracing::warn;

use super::address::host;
use super::incoming::{Credentials, Incoming, Places, run_handshake};
use super::progress::Arrivals;
use super::resolver::{self, OnLookupError};
use super::stream::{Naming, Peer, Stream, certificate_name};
use super::transport::Transport;
use super::{Connection, HANDSHAKE_TIMEOUT, NetError, Security, within};
use crate::messages::inquiry::{Answer, Inquiry, MAX_ANSWER};
use crate::messages::wire::{Frame, WireError};

#[derive(Clone, Debug)]
pub(crate) enum Connector {
    Tcp(Option<Security>, Naming),
    Program(Transport),
}

/// The source of the connections that other servers open.
pub(crate) enum Port {
    Tcp(std::net::TcpListener, Option<Security>, Naming),
    Program(mpsc::Receiver<Incoming>),
}

impl Connector {
    /// Waits until a host name has been looked up once. Call it before the time limit of a handshake starts.
    pub(super) async fn first_lookup(&self, address: &str) -> io::Result<()> {
        match self {
            Connector::Tcp(..) => resolver::first_lookup(address).await,
            Connector::Program(_) => Ok(()),
        }
    }

    /// Opens a stream. The server that it is `to` may be unknown.
    pub(super) async fn connect(
        &self,
        address: &str,
        to: Option<NodeId>,
        on_error: OnLookupError,
    ) -> Result<Box<dyn Stream>, NetError> {
        let (security, naming) = match self {
            Connector::Program(transport) => {
                return within(HANDSHAKE_TIMEOUT, transport.dial(address)).await;
            }
            Connector::Tcp(security, naming) => (security, naming),
        };
        let stream = within(HANDSHAKE_TIMEOUT, resolver::connect(address, on_error)).await?;
        stream.set_nodelay(true)?;
        let Some(security) = security else { return Ok(Box::new(stream)) };
        let name = match (naming, to) {
            (Naming::Id, Some(id)) => certificate_name(id),
            _ => host(address).to_owned(),
        };
        within(HANDSHAKE_TIMEOUT, security.dial_tls(stream, name)).await
    }

    /// Asks the server at an address whether it belongs to a cluster.
    pub(crate) async fn inquire(
        &self,
        address: &str,
        expected: Option<NodeId>,
        inquiry: &Inquiry,
    ) -> Result<Answer, NetError> {
        // Any server answers an inquiry, so a name that is gone must stay silent.
        Ok(self.inquire_with(address, expected, inquiry, OnLookupError::Fail).await?.1)
    }

    /// Also returns the connection, on which a handshake may follow.
    pub(super) async fn inquire_with(
        &self,
        address: &str,
        expected: Option<NodeId>,
        inquiry: &Inquiry,
        on_error: OnLookupError,
    ) -> Result<(Connection, Answer), NetError> {
        let mut connection = Connection::new(self.connect(address, expected, on_error).await?);
        let asking = async {
            connection.writer.send_other(|out| inquiry.encode(address, out)).await?;
            match connection.receive(MAX_ANSWER).await {
                Err(NetError::Wire(WireError::Body)) => {
                    let answer = Answer::decode(&connection.reader.body)?;
                    Ok((connection, answer))
                }
                Ok(Frame::Refused(why)) => Err(NetError::Refused(why)),
                other => Err(other.err().unwrap_or(NetError::OutOfTurn)),
            }
        };
        within(HANDSHAKE_TIMEOUT, asking).await
    }

    /// Begins to listen. Also returns the address, with the port that the system has chosen.
    pub(crate) fn listen(
        &self,
        cluster: &str,
        address: SocketAddr,
    ) -> Result<(Port, SocketAddr), ListenError> {
        match self {
            Connector::Tcp(security, naming) => {
                let socket = bind(address)?;
                socket.set_nonblocking(true)?;
                let bound = socket.local_addr()?;
                Ok((Port::Tcp(socket, security.clone(), *naming), bound))
            }
            Connector::Program(transport) => {
                let port = transport.listen(cluster);
                Ok((
                    Port::Program(port.ok_or_else(|| ListenError::Taken(cluster.to_owned()))?),
                    address,
                ))
            }
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ListenError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("a server of {0:?} is already running on this transport")]
    Taken(String),
}

/// Waits a second for a port that is taken. After a restart within one process, a child process that is just being started
/// may still have the former socket.
fn bind(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    for _ in 0..50 {
        match std::net::TcpListener::bind(address) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                std::thread::sleep(Duration::from_millis(20));
            }
            bound => return bound,
        }
    }
    std::net::TcpListener::bind(address)
}

impl Port {
    /// Returns the task that has `answer` finish the handshake of each connection. Must be called on a Tokio runtime.
    pub(crate) fn serve<A, F>(self, answer: A) -> io::Result<impl Future<Output = ()> + Send>
    where
        A: Fn(Incoming) -> F + Clone + Send + 'static,
        F: Future<Output = Result<(), NetError>> + Send + 'static,
    {
        let task: std::pin::Pin<Box<dyn Future<Output = ()> + Send>> = match self {
            Port::Tcp(socket, security, naming) => {
                Box::pin(accept(TcpListener::from_std(socket)?, security, naming, answer))
            }
            Port::Program(mut streams) => Box::pin(async move {
                while let Some(incoming) = streams.recv().await {
                    tokio::spawn(run_handshake(
                        incoming.place.clone(),
                        within(HANDSHAKE_TIMEOUT, answer(incoming)),
                    ));
                }
            }),
        };
        Ok(task)
    }
}

async fn accept<F: Future<Output = Result<(), NetError>> + Send>(
    socket: TcpListener,
    security: Option<Security>,
    naming: Naming,
    answer: impl Fn(Incoming) -> F + Clone + Send + 'static,
) {
    let places = Places::default();
    loop {
        let (stream, from) = match socket.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Probably there are no file descriptors left. Existing connections continue.
                warn!(%error, "cannot accept peer connections; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let place = places.take();
        let (security, answer, own_place) = (security.clone(), answer.clone(), place.clone());
        let opening = async move {
            stream.set_nodelay(true)?;
            let arrivals = Arrivals::default();
            let stream = arrivals.watch(stream);
            let (stream, credentials): (Box<dyn Stream>, _) = match security {
                None => (Box::new(stream), Credentials::Named(Peer::Trusted)),
                Some(security) => {
                    let (stream, certificate) = security.accept_tls(stream).await?;
                    (stream, Credentials::Tls(certificate, naming))
                }
            };
            Incoming::read(stream, arrivals, credentials, Some(from.ip().to_canonical()), place)
                .await
        };
        tokio::spawn(run_handshake(own_place, async move {
            let incoming = within(HANDSHAKE_TIMEOUT, opening).await?;
            within(HANDSHAKE_TIMEOUT, answer(incoming)).await
        }));
    }
}
