//! Tells a slow connection from a dead one.
//!
//! A sender cannot see that by itself: its writes end in buffers, and its pings wait behind them. So a receiver that has
//! read some bytes, but no ping for a second, sends a *progress byte*. It counts bytes below TLS, so neither the size of a
//! frame nor that of a TLS record sets a lowest speed.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Interval, MissedTickBehavior};

use super::NetError;
use super::connection::{Signal, Writer};

/// The time between two progress bytes. It is longer than that between two keepalives, so a fast link has none.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The silence after which a connection is given up although it may only be slow. On a saturated link, TCP can take many
/// seconds to resend a lost packet.
pub(super) const LONG_SILENCE: Duration = Duration::from_secs(30);

/// Whether bytes have arrived on a stream since the last look.
#[derive(Clone, Debug, Default)]
pub(super) struct Arrivals(Arc<AtomicBool>);

/// A stream that notes its [`Arrivals`].
pub(super) struct Watched<S>(S, Arrivals);

impl Arrivals {
    pub(super) fn watch<S>(&self, stream: S) -> Watched<S> {
        Watched(stream, self.clone())
    }

    pub(super) fn take(&self) -> bool {
        self.0.swap(false, Ordering::Relaxed)
    }
}

/// The sending direction of an accepted connection.
pub(super) struct Responder {
    pub(super) writer: Writer,
    arrivals: Arrivals,
    ticks: Interval,
}

impl Responder {
    pub(super) fn new(writer: Writer, arrivals: Arrivals) -> Responder {
        let mut ticks =
            tokio::time::interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Responder { writer, arrivals, ticks }
    }

    pub(super) async fn send_pong(&mut self) -> Result<(), NetError> {
        self.arrivals.take();
        self.ticks.reset();
        self.writer.send_signal(Signal::Pong).await
    }

    /// Sends progress bytes until `reading` ends, or until nothing has arrived for the time `limit`.
    pub(super) async fn during<T>(
        &mut self,
        reading: impl Future<Output = Result<T, NetError>>,
        limit: Option<Duration>,
    ) -> Result<T, NetError> {
        let (mut reading, mut silence) = (pin!(reading), Duration::ZERO);
        loop {
            tokio::select! {
                biased;
                _ = self.ticks.tick() => {}
                result = &mut reading => return result,
            }
            if self.arrivals.take() {
                silence = Duration::ZERO;
                self.writer.send_signal(Signal::Progress).await?;
            } else {
                silence += PROGRESS_INTERVAL;
            }
            if limit.is_some_and(|limit| silence >= limit) {
                return Err(NetError::Slow(silence));
            }
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context,
        buffer: &mut ReadBuf,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let result = Pin::new(&mut self.0).poll_read(cx, buffer);
        if buffer.filled().len() > before {
            self.1.0.store(true, Ordering::Relaxed);
        }
        result
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
