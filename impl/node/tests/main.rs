//! The tests of raft-node, as one program. They need no other process.

mod embedded;
mod histories;
mod layout;
mod log_store;
#[cfg(feature = "metrics")]
mod metrics;
mod node_stepper;
mod panics;
mod replica;
mod snapshot_store;
mod startup;
mod support;
mod threads;
