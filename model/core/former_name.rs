//! The former name of [`checked_raft_core`]. Both crates have the same items.

pub use checked_raft_core::*;
