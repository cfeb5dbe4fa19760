//! Randomized step sequences that lead to hard-to-reach states. Impossible steps are skipped, so any Raft can play them.

pub(crate) mod isolation;
pub(crate) mod late_job;
pub(crate) mod moves;
pub(crate) mod overlap;
