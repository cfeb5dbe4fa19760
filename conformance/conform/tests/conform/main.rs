//! Production servers behave like the model, and differences are found and reported.

use mimalloc::MiMalloc;

/// The allocator of `raftgate`. Servers that start anew for each transition allocate much.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

mod acknowledged;
mod answers;
mod bad_traces;
mod configurations;
mod corpus;
mod differences;
mod joined_paths;
mod kept_searches;
mod log_store;
mod overtaken;
mod properties;
mod service;
mod starts;
mod support;
mod transfers;
mod tutorial;
