//! The way to open copies of the state under test, each with the context of its server.

use std::rc::Rc;
use std::sync::Arc;

use raft_node_core::storage::directory::Directory;

use crate::replicated::{Opened, Replicated};

/// The server whose context a fresh copy gets, and the server of a run without a cluster.
pub(super) const FRESH_COPY: u64 = 1;
pub(super) const ALONE: u64 = 2;

type Open<S> = dyn Fn(u64, Arc<dyn Directory>) -> Opened<S>;

pub(super) struct Subject<S: Replicated> {
    /// Gets the number of the server.
    pub(super) open: Rc<Open<S>>,
    pub(super) has_context: bool,
}

impl<S: Replicated> Subject<S> {
    /// Returns the same state with the context of one server everywhere.
    pub(super) fn with_context_of(&self, server: u64) -> Subject<S> {
        let open = self.open.clone();
        Subject { open: Rc::new(move |_, directory| open(server, directory)), has_context: false }
    }
}
