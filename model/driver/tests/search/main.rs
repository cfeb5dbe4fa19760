//! The tests of the search: with raft-core against the checker's own cluster, and with a small election that has one
//! flaw at a time.

mod agreement;
mod checkpoints;
mod election;
mod flaws;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
