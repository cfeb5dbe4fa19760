//! Deterministic simulation: key-value servers on the [testbed](raft_testbed), with clients and injected
//! faults. A seed decides everything in a run, so each run can be repeated.

pub mod clients;
pub mod cluster;
pub mod simulate;

pub use raft_simulated_store::{lazily_opened_store, reference_store, server};
pub use raft_testbed::{disk, failure};
