//! Tools for threads, which know nothing of Raft.

pub(crate) mod background_drop;
#[cfg(test)]
pub(crate) mod explored;
pub(crate) mod panic_supervisor;
pub(crate) mod system;
