//! What a program holds of a node: its options, its handle and its watch.

pub(crate) mod handle;
pub(crate) mod options;
pub mod pending_requests;
pub(crate) mod watch;
