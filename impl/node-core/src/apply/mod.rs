//! Runs the program's state machine: in order, each command once, and never again after a failure.

pub mod applier;
pub(crate) mod failed_entry;
pub(crate) mod fuse;
pub(crate) mod session_snapshot;
pub(crate) mod sessions;
