//! Where connections come from: the node's own TCP port, or the program's transport.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use raft_core::NodeId;
use raft_node_core::NodeError;
use raft_node_core::messages::inquiry::{Answer, Inquiry, MAX_ANSWER};
use raft_node_core::messages::wire::{Frame, WireError};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tracing::warn;

use super::address::host;
use super::incoming::{Credentials, Incoming, Places, run_handshake};
use super::progress::Arrivals;
use super::resolver::{self, OnLookupError};
use super::stream::{Naming, Peer, Stream, certificate_name};
use super::transport::Transport;
use super::{Connection, HANDSHAKE_TIMEOUT, NetError, Security, printable, within};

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
    ) -> Result<Box<dyn Stream>, NetError> {
        self.secure(self.dial(address, OnLookupError::UseKnown).await?, address, to).await
    }

    async fn dial(
        &self,
        address: &str,
        on_error: OnLookupError,
    ) -> Result<Box<dyn Stream>, NetError> {
        if let Connector::Program(transport) = self {
            return within(HANDSHAKE_TIMEOUT, transport.dial(address)).await;
        }
        let stream = within(HANDSHAKE_TIMEOUT, resolver::connect(address, on_error)).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    async fn secure(
        &self,
        stream: Box<dyn Stream>,
        address: &str,
        to: Option<NodeId>,
    ) -> Result<Box<dyn Stream>, NetError> {
        let Connector::Tcp(Some(security), naming) = self else { return Ok(stream) };
        let name = match (naming, to) {
            (Naming::Id, Some(id)) => certificate_name(id),
            _ => host(address).to_owned(),
        };
        within(HANDSHAKE_TIMEOUT, security.dial_tls(stream, name)).await
    }

    /// Asks the server at an address whether it belongs to a cluster. That may be a successor of the `expected` one.
    pub(crate) async fn inquire(
        &self,
        address: &str,
        expected: Option<NodeId>,
        inquiry: &Inquiry,
    ) -> Result<Answer, InquiryError> {
        let outcome = self.inquire_once(address, expected, inquiry).await;
        let Err(InquiryError { error: NetError::Io(error), .. }) = &outcome else { return outcome };
        let Some(other) = Security::server_instead(error) else { return outcome };
        match self.inquire_once(address, Some(other), inquiry).await? {
            // It has the certificate of another server.
            Answer::Member(it) if it.profile.id != other => outcome,
            answer => Ok(answer),
        }
    }

    async fn inquire_once(
        &self,
        address: &str,
        expected: Option<NodeId>,
        inquiry: &Inquiry,
    ) -> Result<Answer, InquiryError> {
        // Any server answers an inquiry, so a name that is gone must stay silent.
        let stream = self
            .dial(address, OnLookupError::Fail)
            .await
            .map_err(|error| InquiryError { has_reached: self.may_be_rejection(&error), error })?;
        let arrivals = Arrivals::default();
        let asking = async {
            let stream = self.secure(Box::new(arrivals.watch(stream)), address, expected).await?;
            ask(stream, address, inquiry).await
        };
        asking.await.map(|(_, answer)| answer).map_err(|error| {
            let has_reached = match error {
                // It has said that no server of this cluster runs there.
                NetError::Refused(_) => false,
                // A proxy without a backend closes the connection without a byte.
                NetError::Io(_) => arrivals.take(),
                _ => true,
            };
            InquiryError { has_reached, error }
        })
    }

    /// Returns whether a dial may have failed although a server runs there. A program's dial can include its own handshake,
    /// so only an error of the network shows the opposite.
    fn may_be_rejection(&self, error: &NetError) -> bool {
        let (Connector::Program(_), NetError::Io(error)) = (self, error) else { return false };
        let inner = error.get_ref().map(|it| it as &dyn Error);
        let causes = std::iter::successors(inner, |it| (*it).source());
        let cause = causes.filter_map(|it| it.downcast_ref::<io::Error>()).last().unwrap_or(error);
        matches!(
            cause.kind(),
            ErrorKind::Other
                | ErrorKind::PermissionDenied
                | ErrorKind::InvalidData
                | ErrorKind::Unsupported
        )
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

/// Sends an inquiry. Also returns the connection, on which a handshake may follow.
pub(super) async fn ask(
    stream: Box<dyn Stream>,
    address: &str,
    inquiry: &Inquiry,
) -> Result<(Connection, Answer), NetError> {
    let mut connection = Connection::new(stream);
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

/// Why an inquiry has no answer.
#[derive(Debug)]
pub(crate) struct InquiryError {
    /// Whether something runs at the address that may be a server of this cluster.
    pub(super) has_reached: bool,
    pub(super) error: NetError,
}

impl From<InquiryError> for Answer {
    fn from(InquiryError { has_reached, error }: InquiryError) -> Answer {
        let why = printable(&error.to_string());
        if has_reached { Answer::Unknown(why) } else { Answer::Silent(why) }
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ListenError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("a server of {0:?} is already running on this transport")]
    Taken(String),
}

impl ListenError {
    /// Returns the error of a node that listens on `address`.
    pub(crate) fn at(self, address: SocketAddr) -> NodeError {
        match self {
            ListenError::Io(error) => NodeError::Listen { address, error },
            ListenError::Taken(_) => NodeError::Config(self.to_string()),
        }
    }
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
