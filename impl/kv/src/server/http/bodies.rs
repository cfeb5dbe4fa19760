//! The bodies of requests, with limits on their size and their time.

use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt as _;
use hyper::header::CONTENT_LENGTH;
use hyper::{HeaderMap, StatusCode};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::reply::Refusal;
use crate::command::MAX_VALUE;

/// The maximum number of bytes of request bodies in memory at the same time, with the default memory budget. Further requests are
/// refused.
const BODIES: usize = 64 << 20;

/// The time that a client has to send a body.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// The room for bodies that are being received.
#[derive(Debug)]
pub(crate) struct Bodies(Semaphore);

impl Bodies {
    pub(crate) fn new() -> Bodies {
        Bodies(Semaphore::new(BODIES))
    }

    /// Lowers the limit, before the first request.
    pub(crate) fn limit_to(&self, bytes: usize) {
        self.0.forget_permits(BODIES.saturating_sub(bytes));
    }

    /// Takes room for some bytes, until the result is dropped.
    pub(crate) fn room(&self, bytes: usize) -> Result<SemaphorePermit<'_>, Refusal> {
        let room = self.0.try_acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX));
        room.map_err(|_| Refusal::overloaded("too many request bytes in flight; retry later"))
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
        match tokio::time::timeout(TIMEOUT, self.collect(body)).await {
            Ok(collected) => collected,
            Err(_) => Err(Refusal::new(
                StatusCode::REQUEST_TIMEOUT,
                "slow_body",
                format!("the request body did not arrive within {} s", TIMEOUT.as_secs()),
            )),
        }
    }

    /// Collects a body from pieces of any size. Counts only the bytes that have arrived.
    async fn collect(&self, mut body: Body) -> Result<Vec<u8>, Refusal> {
        let mut collected = Vec::new();
        let mut room = self.room(0)?;
        while let Some(frame) = body.frame().await {
            let broken =
                |error| Refusal::bad_request(format!("cannot read the request body: {error}"));
            let Ok(data) = frame.map_err(broken)?.into_data() else { continue };
            if collected.len() + data.len() > MAX_VALUE {
                return Err(Refusal::too_large("a value", MAX_VALUE));
            }
            room.merge(self.room(data.len())?);
            collected.extend_from_slice(&data);
        }
        Ok(collected)
    }
}
