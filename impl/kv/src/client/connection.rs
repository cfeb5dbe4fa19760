//! A connection to one server.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::client::TlsStream;

use super::{Address, Tls};

/// The maximum length of the body of an answer, in bytes.
const LONGEST_BODY: usize = 64 << 20;

/// The number of unsent bytes at which the kernel takes no more. By default it may take a whole request at once, and the
/// upload would look like silence.
#[cfg(target_os = "linux")]
const MAX_UNSENT: u32 = 16 << 10;

/// A byte stream to and from a server, with or without TLS.
#[derive(Debug)]
pub enum Stream {
    /// A stream without TLS.
    Plain(TcpStream),
    /// A stream with TLS.
    Secure(Box<TlsStream<TcpStream>>),
}

/// Connects to a server.
///
/// # Errors
///
/// The connection cannot be opened, or TLS fails. [`io::ErrorKind::Unsupported`] means that the
/// server does not speak TLS.
pub async fn connect(server: &Address, tls: Option<&Tls>) -> io::Result<Stream> {
    let stream = TcpStream::connect((server.host(), server.port())).await?;
    stream.set_nodelay(true)?;
    // A failure here only makes a slow upload time out sooner.
    #[cfg(target_os = "linux")]
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(MAX_UNSENT);
    if !server.is_secure() {
        return Ok(Stream::Plain(stream));
    }
    let no_authority = || io::Error::other("TLS requires a CA certificate");
    let tls = tls.ok_or_else(no_authority)?;
    Ok(Stream::Secure(Box::new(tls.wrap(server, stream).await?)))
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Stream::Secure(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            Stream::Secure(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Stream::Secure(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Secure(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

/// A complete answer of a server.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

/// The reason why there is no answer.
#[derive(Debug)]
pub(crate) enum NoReply {
    /// The server has not received the request.
    NotSent(String),
    /// The server may have received the request or a part of it.
    Sent(String),
    /// The server has not received the request, because it does not speak TLS.
    NotTls,
}

/// A connection that is kept for the next request.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) server: Address,
    sender: SendRequest<Full<Bytes>>,
    /// Notified whenever bytes arrive or leave.
    progress: Arc<Notify>,
}

impl Connection {
    /// Connects to a server, at the latest at `end`. A background task reads and writes as long as
    /// the connection exists.
    pub(crate) async fn open(
        server: &Address,
        tls: Option<&Tls>,
        end: Instant,
    ) -> Result<Connection, NoReply> {
        let not_sent = |reason: String| NoReply::NotSent(format!("{server}: {reason}"));
        let opening = async {
            let stream = connect(server, tls).await.map_err(|error| match error.kind() {
                io::ErrorKind::Unsupported => NoReply::NotTls,
                _ => not_sent(cause(&error)),
            })?;
            handshake(TokioIo::new(stream)).await.map_err(|error| not_sent(cause(&error)))
        };
        let opened = timeout_at(end, opening).await;
        let (sender, mut connection) =
            opened.map_err(|_| not_sent("connection timed out".to_owned()))??;
        let progress = Arc::new(Notify::new());
        let notifier = progress.clone();
        // The task has no timer, so only the socket and the request wake it. Counting its wake-ups also sees the bytes of a TLS
        // record that is not complete yet.
        tokio::spawn(poll_fn(move |cx| {
            notifier.notify_one();
            // The request that waits for the answer gets the error of this task.
            Pin::new(&mut connection).poll(cx).map(drop)
        }));
        Ok(Connection { server: server.clone(), sender, progress })
    }

    /// Returns whether the connection can still be used, as far as the client knows.
    pub(crate) fn is_usable(&self) -> bool {
        self.sender.is_ready() && !self.sender.is_closed()
    }

    /// Sends a request and waits for the whole answer. If the connection is silent, that ends at `end`. The same time begins
    /// again whenever bytes arrive or leave, so that a slow link can carry a large body.
    pub(crate) async fn exchange(
        &mut self,
        request: Request<Full<Bytes>>,
        end: Instant,
    ) -> Result<Reply, NoReply> {
        let (max_silence, progress) =
            (end.saturating_duration_since(Instant::now()), self.progress.clone());
        let silence = async {
            while timeout(max_silence, progress.notified()).await.is_ok() {}
            NoReply::Sent(format!("no response within {:.1} s", max_silence.as_secs_f64()))
        };
        let in_time = tokio::select! {
            biased;
            answered = self.try_exchange(request) => answered,
            lost = silence => Err(lost),
        };
        in_time.map_err(|lost| match lost {
            NoReply::NotSent(reason) => NoReply::NotSent(format!("{}: {reason}", self.server)),
            NoReply::Sent(reason) => NoReply::Sent(format!("{}: {reason}", self.server)),
            NoReply::NotTls => NoReply::NotTls,
        })
    }

    async fn try_exchange(&mut self, request: Request<Full<Bytes>>) -> Result<Reply, NoReply> {
        self.sender.ready().await.map_err(|error| NoReply::NotSent(cause(&error)))?;
        let response = self.sender.try_send_request(request).await.map_err(|mut error| {
            // If the error contains the request, no byte of the request was written.
            let returned = error.take_message().is_some();
            let reason = cause(&error.into_error());
            if returned { NoReply::NotSent(reason) } else { NoReply::Sent(reason) }
        })?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, LONGEST_BODY).collect().await;
        let body = body.map_err(|error| NoReply::Sent(cause(&*error)))?.to_bytes();
        Ok(Reply { status: head.status, headers: head.headers, body })
    }
}

/// Returns the innermost reason of an error, which is the most useful one for people.
fn cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    let text = innermost.to_string();
    // The error number adds nothing to the words before it.
    text.split(" (os error").next().unwrap_or(&text).to_owned()
}
