//! Runs of the model's cluster, one step after the other. [`raft_view::run`] shows them.

pub mod explanation;
pub mod replay;
pub mod stepper;
pub mod trace_file;
