//! Randomized sequences of steps that reach deep states. A step that is not possible is skipped, so any Raft can play them.

pub(crate) mod isolation;
pub(crate) mod late_job;
pub(crate) mod moves;
pub(crate) mod overlap;
