//! Large answers, which stay in memory until their clients have read them.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Frame, SizeHint};
use tokio::sync::Notify;

use super::capacity::{Capacity, Share};
use super::reply::Refusal;

/// An answer is sent in pieces of this size, which shows how fast it is read. A shorter one fits a connection's buffer.
const PIECE: usize = 64 << 10;

/// Reserves capacity for the answer to a request without an effect, or refuses that request. `close` ends its
/// connection.
pub(crate) async fn within(
    capacity: &Arc<Capacity>,
    answer: Response,
    close: &Arc<Notify>,
) -> Response {
    if answer.body().size_hint().lower() <= PIECE as u64 {
        return answer;
    }
    let ((head, body), share) =
        (answer.into_parts(), Arc::new(capacity.share(Some(close.clone()))));
    match body.collect().await.map(http_body_util::Collected::to_bytes) {
        Ok(bytes) if share.grow(bytes.len()).is_ok() => {
            let rest = Bytes::from_owner(Counted { bytes, _share: share.clone() });
            Response::from_parts(head, Body::new(Pieces { rest, share }))
        }
        _ => Refusal::overloaded("too many large answers in flight; retry later").into_response(),
    }
}

/// Bytes that keep their capacity until the last piece of them has left.
struct Counted {
    bytes: Bytes,
    _share: Arc<Share>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

struct Pieces {
    rest: Bytes,
    share: Arc<Share>,
}

impl hyper::body::Body for Pieces {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let length = self.rest.len().min(PIECE);
        self.share.note(length);
        Poll::Ready((length > 0).then(|| Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_is_not_read_gives_way_to_one_that_is() {
        let (capacity, close) = (Capacity::new(3 * PIECE), Arc::new(Notify::new()));
        let answer = || within(&capacity, Response::new(vec![7; 2 * PIECE + 1].into()), &close);
        let _unread = answer().await;
        assert_eq!(answer().await.status(), 503);
        tokio::time::advance(Duration::from_secs(3)).await;
        for _ in 0..2 {
            let read = answer().await.into_body().collect().await.unwrap().to_bytes();
            assert_eq!(read, vec![7; 2 * PIECE + 1]);
        }
        tokio::time::timeout(Duration::ZERO, close.notified()).await.unwrap();
    }
}
