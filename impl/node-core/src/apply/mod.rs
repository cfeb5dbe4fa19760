//! Runs the program's state machine: in order, each command once, and never again after a failure.

pub mod applier;
pub mod failed_entry;
pub mod fuse;
pub mod session_snapshot;
pub mod sessions;
