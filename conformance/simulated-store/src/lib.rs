//! One key-value server on a simulated disk: the production node with the production store, but without HTTP.
//! raft-simulation builds clusters from it, and raft-conform compares it with the model.

pub mod lazily_opened_store;
pub mod recorded_run;
pub mod reference_store;
pub mod server;

pub use raft_testbed::{disk, failure};
