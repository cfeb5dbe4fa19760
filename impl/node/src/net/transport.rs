//! Byte streams that the embedding program dials and accepts.

use std::collections::BTreeMap;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use raft_node_core::messages::wire::Frame;
use raft_node_core::threads::lock::Locked as _;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::incoming::{Credentials, Incoming, MAX_HANDSHAKES, Opening, Places, run_handshake};
use super::progress::Arrivals;
use super::stream::{Peer, Stream};
use super::{HANDSHAKE_TIMEOUT, NetError, within};

type Dialling = Pin<Box<dyn Future<Output = io::Result<Box<dyn Stream>>> + Send>>;

/// Application-provided connections between servers, such as upgraded HTTP requests or QUIC streams.
///
/// A stream must be reliable and ordered in both directions, like TCP. The library handles the handshake, framing,
/// timeouts and reconnection. Services with different names can share one transport. Clones are cheap.
#[derive(Clone)]
pub struct Transport(Arc<Shared>);

struct Shared {
    dial: Box<dyn Fn(String) -> Dialling + Send + Sync>,
    runtime: Handle,
    places: Places,
    /// By the name of the cluster.
    listeners: Mutex<BTreeMap<String, mpsc::Sender<Incoming>>>,
}

// The program's code runs in tasks of its own, so no panic of it unwinds through a transport.
impl UnwindSafe for Transport {}
impl RefUnwindSafe for Transport {}

impl fmt::Debug for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}

impl Transport {
    /// Creates a transport. `dial` opens a stream to the server at an address, where the application passes the other
    /// end to [`accept`](Transport::accept). `dial` runs on the current tokio runtime, and is cancelled after 3 s.
    ///
    /// If nothing runs at the address, `dial` has to fail with the network's error, such as `ConnectionRefused`, or with an
    /// error that has it as its source. `PermissionDenied`, `InvalidData`, `Unsupported` and `Other` mean that a server may
    /// run there, so they prevent a recovery or a restore.
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime. The runtime must have timers enabled, and must outlive the services.
    pub fn new<F, S>(dial: impl Fn(String) -> F + Send + Sync + 'static) -> Transport
    where
        F: Future<Output = io::Result<S>> + Send + 'static,
        S: AsyncRead + AsyncWrite + Send + 'static,
    {
        let dial = Box::new(move |address| -> Dialling {
            let dialling = dial(address);
            Box::pin(async { Ok(boxed(dialling.await?)) })
        });
        let (runtime, places) = (Handle::current(), Places::default());
        Transport(Arc::new(Shared { dial, runtime, places, listeners: Mutex::default() }))
    }

    /// Accepts an incoming stream from another server, and returns immediately.
    ///
    /// The stream is routed to the service named in its handshake. It is closed if that service is not running, if no
    /// handshake arrives within 3 s, or if 256 later handshakes are in progress.
    pub fn accept(&self, stream: impl AsyncRead + AsyncWrite + Send + 'static, peer: Peer) {
        self.route(boxed(stream), peer);
    }

    fn route(&self, stream: Box<dyn Stream>, peer: Peer) {
        let (place, shared) = (self.0.places.take(), self.0.clone());
        let own_place = place.clone();
        let routing = async move {
            let arrivals = Arrivals::default();
            let stream = Box::new(arrivals.watch(stream));
            let mut incoming =
                Incoming::read(stream, arrivals, Credentials::Named(peer), None, place).await?;
            let listener = shared.listeners.locked().get(incoming.opening.cluster()).cloned();
            match (listener.filter(|it| !it.is_closed()), &incoming.opening) {
                // The queue has room for all places, so this fails only in a flood, or if the service has just stopped.
                (Some(listener), _) => drop(listener.try_send(incoming)),
                (None, Opening::Inquiry(_)) => {
                    incoming
                        .connection
                        .send(&Frame::Refused(
                            "no service with this name is running at that address".to_owned(),
                        ))
                        .await?;
                }
                // For a member, this server is down. A refusal would end its `join`.
                (None, Opening::Hello(_)) => {}
            }
            Ok::<(), NetError>(())
        };
        self.0.runtime.spawn(run_handshake(own_place, within(HANDSHAKE_TIMEOUT, routing)));
    }

    /// Dials on the program's runtime: its code must not hold up the node, and the tasks of its connection pool must not
    /// end with one service.
    pub(super) async fn dial(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let (shared, address, mut task) = (self.0.clone(), address.to_owned(), JoinSet::new());
        task.spawn_on(async move { (shared.dial)(address).await }, &self.0.runtime);
        task.join_next().await.ok_or(io::ErrorKind::Interrupted)??
    }

    /// Returns the streams for a cluster from now on, unless another server takes them.
    pub(super) fn listen(&self, cluster: &str) -> Option<mpsc::Receiver<Incoming>> {
        let mut listeners = self.0.listeners.locked();
        listeners.retain(|_, listener| !listener.is_closed());
        (!listeners.contains_key(cluster)).then(|| {
            let (listener, streams) = mpsc::channel(MAX_HANDSHAKES);
            listeners.insert(cluster.to_owned(), listener);
            streams
        })
    }
}

fn boxed(stream: impl AsyncRead + AsyncWrite + Send + 'static) -> Box<dyn Stream> {
    Box::new(Box::pin(stream))
}
