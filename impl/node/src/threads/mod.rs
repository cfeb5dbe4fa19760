//! Tools for threads, which know nothing of Raft.

pub(crate) mod background_drop;
pub(crate) mod lock;
pub(crate) mod panic_supervisor;
