//! Connections of clients, with limits on their number, their waiting times and their memory.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::answers;
use super::capacity::Capacity;
use super::connections::{Connections, Full, Limits, Slot};
use super::origin_check::Requester;
use super::reply::Refusal;
use crate::command::Owner;
use crate::server::metrics::OpenConnection;

/// The time that a client has for each step of its TLS handshake.
const TLS_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum length of a request's head, in bytes. A percent-encoded key takes up to three times
/// the length of the key.
const HEAD: usize = 64 << 10;

/// The maximum number of refusals that are sent at the same time. Further connections are closed
/// without an answer.
const REFUSALS: usize = 64;

/// The time that a refused client has to read the refusal.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The first byte of every TLS connection: the type of a record with a handshake message.
const TLS_HANDSHAKE: u8 = 0x16;

/// The time for which a port that closes still takes requests. They were sent before a client could know.
const LAST_CALL: Duration = Duration::from_millis(100);

/// After its last answer, a connection is read for at most this long, and until it has been quiet for [`QUIET`].
const LINGER: Duration = Duration::from_secs(30);
const QUIET: Duration = Duration::from_secs(2);

/// How a port treats its connections.
pub(crate) struct PortSettings {
    pub(crate) tls: Option<TlsAcceptor>,
    pub(crate) limits: Limits,
    /// The time that a client has for the head of its next request.
    pub(crate) keep_alive: Duration,
    /// The most bytes of large answers that wait to be read.
    pub(crate) answer_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Open,
    /// Every answer is the last one on its connection.
    LastCall,
    /// Only requests that are in flight are answered.
    Closed,
}

/// An address at which a server speaks HTTP.
pub(crate) struct Port {
    pub(crate) address: SocketAddr,
    router: watch::Sender<Router>,
    stage: watch::Sender<Stage>,
}

impl Port {
    /// Listens, and answers with `router`.
    pub(crate) fn open(
        address: SocketAddr,
        settings: PortSettings,
        router: Router,
    ) -> io::Result<Port> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        // Connections of an earlier process may not be fully closed yet.
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let (router, stage) = (watch::Sender::new(router), watch::Sender::new(Stage::Open));
        let PortSettings { tls, limits, keep_alive, answer_bytes } = settings;
        let listener = HttpListener {
            router: router.subscribe(),
            tls,
            keep_alive,
            connections: Connections::new(limits),
            answers: Capacity::new(answer_bytes),
            stage: stage.subscribe(),
        };
        tokio::spawn(accept(socket.listen(1024)?, listener));
        Ok(Port { address, router, stage })
    }

    /// Answers with another router from now on, also on the connections that are open.
    pub(crate) fn serve(&self, router: Router) {
        drop(self.router.send_replace(router));
    }

    /// Ceases to listen. Waits until the requests in flight are answered, for `time_limit` at most.
    pub(crate) async fn close(self, time_limit: Duration) {
        self.stage.send_replace(Stage::LastCall);
        sleep(LAST_CALL).await;
        self.stage.send_replace(Stage::Closed);
        if timeout(time_limit, self.stage.closed()).await.is_err() {
            tracing::warn!("shutdown timed out; closing the remaining client connections");
        }
    }
}

/// The state that the connections of one listening address share.
#[derive(Clone)]
struct HttpListener {
    router: watch::Receiver<Router>,
    tls: Option<TlsAcceptor>,
    keep_alive: Duration,
    connections: Arc<Connections>,
    answers: Arc<Capacity>,
    stage: watch::Receiver<Stage>,
}

/// Accepts clients until the port is closed.
async fn accept(socket: TcpListener, listener: HttpListener) {
    let broken = metrics::counter!("http_broken_connections_total");
    let refusals = Arc::new(Semaphore::new(REFUSALS));
    loop {
        let accepted = tokio::select! {
            accepted = socket.accept() => accepted,
            () = listener.closed() => return,
        };
        let (stream, client) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a client connection; retrying");
                sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        // A failure here only costs speed.
        let _ = stream.set_nodelay(true);
        let slot = match listener.connections.admit(Owner::from(client.ip())) {
            Ok(slot) => slot,
            Err(full) => {
                metrics::counter!("http_refused_connections_total", "reason" => full.reason())
                    .increment(1);
                if listener.tls.is_none()
                    && let Ok(permit) = refusals.clone().try_acquire_owned()
                {
                    tokio::spawn(async move {
                        refuse(stream, &no_capacity(full)).await;
                        drop(permit);
                    });
                }
                continue;
            }
        };
        let (listener, broken) = (listener.clone(), broken.clone());
        tokio::spawn(async move {
            let _open = OpenConnection::new();
            let served = tokio::select! {
                served = listener.welcome(stream, client, &slot) => served,
                () = slot.closed().notified() => Ok(()),
            };
            if served.is_err() {
                broken.increment(1);
            }
        });
    }
}

impl HttpListener {
    async fn closed(&self) {
        // An error means that the port is gone.
        let _ = self.stage.clone().wait_for(|stage| *stage == Stage::Closed).await;
    }

    /// Waits for a step of a client that has no request in flight: for `time_limit`, and briefly once the port is
    /// closed.
    async fn wait<T>(
        &self,
        time_limit: Duration,
        step: impl Future<Output = io::Result<T>>,
    ) -> Result<T, ()> {
        let is_over = async {
            self.closed().await;
            sleep(LAST_CALL).await;
        };
        tokio::select! {
            done = timeout(time_limit, step) => done.map_err(drop)?.map_err(drop),
            () = is_over => Err(()),
        }
    }

    async fn welcome(
        self,
        mut stream: TcpStream,
        client: SocketAddr,
        slot: &Slot,
    ) -> Result<(), ()> {
        let server = stream.local_addr().map_err(drop)?.ip().to_canonical();
        let requester = Requester { client: client.ip().to_canonical(), server };
        let outcome = if let Some(tls) = &self.tls {
            let mut first = [0];
            if self.wait(TLS_HANDSHAKE_TIMEOUT, stream.peek(&mut first)).await? == 0 {
                return Ok(());
            }
            if first != [TLS_HANDSHAKE] {
                refuse(stream, &not_in_the_clear()).await;
                return Err(());
            }
            let secure = self.wait(TLS_HANDSHAKE_TIMEOUT, tls.accept(&mut stream)).await?;
            self.answer(secure, requester, slot).await
        } else {
            self.answer(&mut stream, requester, slot).await
        };
        let _ = timeout(LINGER, self.linger(stream)).await;
        outcome
    }

    /// Answers the requests of a connection.
    async fn answer(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        requester: Requester,
        slot: &Slot,
    ) -> Result<(), ()> {
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(requester);
            let router = TowerToHyperService::new(self.router.borrow().clone());
            let (is_read, request) =
                (request.method() == Method::GET, request.map(|it| slot.upload(it)));
            let begun = slot.begin().map(|busy| (busy, router.call(request)));
            async move {
                let Some((busy, answer)) = begun else { return Ok(too_late()) };
                let Ok(mut answer) = answer.await;
                if is_read {
                    answer = answers::within(&self.answers, answer, slot.closed()).await;
                }
                drop(busy);
                if *self.stage.borrow() != Stage::Open {
                    answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                }
                Ok::<_, Infallible>(answer)
            }
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.keep_alive)
            .half_close(true)
            .max_buf_size(HEAD)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = std::pin::pin!(connection);
        tokio::select! {
            biased;
            served = connection.as_mut() => return served.map_err(drop),
            () = self.closed() => {}
        }
        // A request in progress is still answered.
        connection.as_mut().graceful_shutdown();
        connection.await.map_err(drop)
    }

    /// Reads and drops what the client still sends. Closing a connection with unread data resets it, and many
    /// clients read their answer only when they have sent the whole request (RFC 9112, section 9.6).
    async fn linger(&self, mut stream: TcpStream) {
        let _ = stream.shutdown().await;
        let mut unread = vec![0; 16 << 10];
        while let Ok(1..) = self.wait(QUIET, stream.read(&mut unread)).await {}
    }
}

/// Returns the answer to a request that arrived just after its connection was closed to make room.
fn too_late() -> Response {
    Refusal::overloaded("connection limit reached: closing this longest-idle connection; reconnect")
        .closing()
        .into_response()
}

fn no_capacity(full: Full) -> Refusal {
    Refusal::overloaded(match full {
        Full::Address => {
            "too many active connections from this address (max_connections_per_address); \
             retry later"
        }
        Full::Server => "too many active connections (max_connections); retry later",
    })
}

fn not_in_the_clear() -> Refusal {
    let message = "plain HTTP request sent to an HTTPS port; use https://";
    Refusal::new(StatusCode::BAD_REQUEST, "https_only", message)
}

/// Sends a refusal without reading the request, and closes the connection.
async fn refuse(mut stream: TcpStream, refusal: &Refusal) {
    let answer = refusal.as_bytes();
    let told = async {
        stream.write_all(&answer).await?;
        stream.shutdown().await?;
        // The rest of the request is read first, because closing a connection with unread data
        // resets it, and the client might not see the answer.
        let mut unread = [0; 1024];
        while stream.read(&mut unread).await? > 0 {}
        io::Result::Ok(())
    };
    // If the client does not read the refusal in time, the connection is closed anyway.
    let _ = timeout(REFUSAL_TIMEOUT, told).await;
}
