//! What stands in the place of `tls.rs` without the feature `tls`: types without a value.

#![expect(clippy::unused_async, reason = "they are async with the feature")]

use std::io;

use raft_core::NodeId;

use super::stream::Stream;

/// Certificates for the connections between servers. They need the feature `tls`.
#[derive(Clone, Debug)]
pub struct Security(std::convert::Infallible);

pub(super) enum Certificate {}

impl Security {
    pub(super) async fn dial_tls(
        &self,
        _: Box<dyn Stream>,
        _: String,
    ) -> io::Result<Box<dyn Stream>> {
        match self.0 {}
    }

    pub(super) fn server_instead(_: &io::Error) -> Option<NodeId> {
        None
    }

    pub(super) async fn accept_tls(
        &self,
        _: impl Stream + 'static,
    ) -> io::Result<(Box<dyn Stream>, Option<Certificate>)> {
        match self.0 {}
    }
}

impl Certificate {
    pub(super) fn names(&self, _: &str) -> bool {
        match *self {}
    }
}
