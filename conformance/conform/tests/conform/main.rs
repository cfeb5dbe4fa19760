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
mod log_store;
#[path = "../../../../release/manual/property_test.rs"]
mod manual_of_the_last_release;
mod overtaken;
mod properties;
mod service;
mod starts;
mod support;
mod transfers;
mod tutorial;
