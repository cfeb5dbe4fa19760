//! A key-value server on a simulated disk, without threads.

pub use raft_testbed::server::*;

use crate::lazily_opened_store::LazyStore;

/// A running server.
pub type Running = raft_testbed::server::Running<LazyStore>;
