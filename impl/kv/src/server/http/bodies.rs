//! The bodies of requests, with limits on their size and their time.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt as _;
use hyper::header::CONTENT_LENGTH;
use hyper::{HeaderMap, StatusCode};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::capacity::{Capacity, NoCapacity, Share};
use super::reply::Refusal;
use crate::command::MAX_VALUE;

/// The maximum number of bytes of request bodies in memory at the same time, with the default memory budget.
const BODIES: usize = 64 << 20;

/// How long a client may send nothing in the middle of a body. The whole body has no time limit, because the link may be slow.
pub(crate) const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);

/// The capacity for bodies that are being received.
#[derive(Debug)]
pub(crate) struct Bodies(Arc<Capacity>);

impl Bodies {
    pub(crate) fn new() -> Bodies {
        Bodies(Capacity::new(BODIES))
    }

    pub(crate) fn limit_to(&self, bytes: usize) {
        self.0.limit_to(bytes);
    }

    /// Reserves capacity for some bytes, until the result is dropped.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<Share, Refusal> {
        let share = self.0.share(None);
        share.grow(bytes).map_err(no_capacity).map(|()| share)
    }

    /// Reads a body. A refusal ends the connection, because the rest of the body is still on its way.
    pub(crate) async fn read(&self, headers: &HeaderMap, body: Body) -> Result<Vec<u8>, Refusal> {
        self.within_limits(headers, body).await.map_err(Refusal::closing)
    }

    /// Reads a body, within the limits on one body and on all bodies together.
    async fn within_limits(&self, headers: &HeaderMap, body: Body) -> Result<Vec<u8>, Refusal> {
        let announced = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok());
        if announced
            .and_then(|length| length.parse().ok())
            .is_some_and(|n: u64| n > MAX_VALUE as u64)
        {
            return Err(Refusal::too_large("a value", MAX_VALUE));
        }
        let evicted = Arc::new(Notify::new());
        tokio::select! {
            biased;
            collected = collect(body, self.0.share(Some(evicted.clone()))) => collected,
            () = evicted.notified() => Err(Refusal::overloaded(
                "too many request bytes in flight, and this upload was the slowest; retry later",
            )),
        }
    }
}

/// Collects a body from pieces of any size. Counts only the bytes that have arrived.
async fn collect(mut body: Body, share: Share) -> Result<Vec<u8>, Refusal> {
    let mut collected = Vec::new();
    while let Some(frame) = timeout(SILENCE_TIMEOUT, body.frame()).await.map_err(|_| stalled())? {
        let broken = |error| Refusal::bad_request(format!("cannot read the request body: {error}"));
        let Ok(data) = frame.map_err(broken)?.into_data() else { continue };
        if collected.len() + data.len() > MAX_VALUE {
            return Err(Refusal::too_large("a value", MAX_VALUE));
        }
        share.note(data.len());
        share.grow(data.len()).map_err(no_capacity)?;
        collected.extend_from_slice(&data);
    }
    Ok(collected)
}

fn no_capacity(_: NoCapacity) -> Refusal {
    Refusal::overloaded("too many request bytes in flight; retry later")
}

fn stalled() -> Refusal {
    let message =
        format!("no part of the request body arrived for {} s", SILENCE_TIMEOUT.as_secs());
    Refusal::new(StatusCode::REQUEST_TIMEOUT, "slow_body", message)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use axum::response::IntoResponse as _;
    use bytes::Bytes;
    use hyper::body::Frame;
    use tokio::sync::mpsc;
    use tokio::time::{Instant, sleep};

    use super::*;

    struct Pieces(mpsc::Receiver<Bytes>);

    impl hyper::body::Body for Pieces {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
            self.0.poll_recv(cx).map(|piece| piece.map(|it| Ok(Frame::data(it))))
        }
    }

    /// Reads a body without a stated length, whose pieces of `size` bytes each follow a pause of some seconds.
    async fn read(
        bodies: &Bodies,
        size: usize,
        pauses: &'static [u64],
    ) -> Result<usize, StatusCode> {
        let (sender, pieces) = mpsc::channel(1);
        tokio::spawn(async move {
            for pause in pauses {
                sleep(Duration::from_secs(*pause)).await;
                drop(sender.send(vec![0; size].into()).await);
            }
        });
        let body = bodies.read(&HeaderMap::new(), Body::new(Pieces(pieces))).await;
        body.map(|it| it.len()).map_err(|refusal| refusal.into_response().status())
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_may_take_any_time_while_it_keeps_arriving() {
        assert_eq!(read(&Bodies::new(), 1, &[9; 100]).await, Ok(100));
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_stops_arriving_is_refused() {
        let began = Instant::now();
        assert_eq!(read(&Bodies::new(), 1, &[1, 3600]).await, Err(StatusCode::REQUEST_TIMEOUT));
        assert_eq!(began.elapsed().as_secs(), 1 + SILENCE_TIMEOUT.as_secs());
    }

    #[tokio::test]
    async fn a_streamed_body_above_the_limit_is_refused_and_not_cut() {
        assert_eq!(read(&Bodies::new(), MAX_VALUE / 2, &[0; 2]).await, Ok(MAX_VALUE));
        let too_large = read(&Bodies::new(), MAX_VALUE / 2 + 1, &[0; 2]).await;
        assert_eq!(too_large, Err(StatusCode::PAYLOAD_TOO_LARGE));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_upload_gives_its_room_to_a_later_one() {
        let bodies = Bodies::new();
        bodies.limit_to(10);
        let results = tokio::join!(read(&bodies, 5, &[0, 0, 9]), read(&bodies, 5, &[3]));
        assert_eq!(results, (Err(StatusCode::SERVICE_UNAVAILABLE), Ok(5)));
    }

    #[tokio::test]
    async fn a_body_without_room_is_refused_and_frees_the_room_that_it_took() {
        let bodies = Bodies::new();
        bodies.limit_to(10);
        assert_eq!(read(&bodies, 4, &[0; 3]).await, Err(StatusCode::SERVICE_UNAVAILABLE));
        assert_eq!(read(&bodies, 5, &[0; 2]).await, Ok(10));
    }
}
