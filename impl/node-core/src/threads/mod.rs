//! Tools for threads, which know nothing of Raft.

pub mod large_stack;
pub mod lock;
pub mod panics;
