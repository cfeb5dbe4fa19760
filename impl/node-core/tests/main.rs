//! The tests of raft-node-core, as one program.

mod histories;
mod log_store;
#[cfg(feature = "metrics")]
mod metrics;
mod node_stepper;
mod replica;
mod snapshot_store;
mod support;
