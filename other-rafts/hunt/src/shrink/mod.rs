//! Turns a failing [`execution`] into a [`Finding`]: a [`Reproducer`] confirms it and shrinks its script.
//!
//! Invariants: every finding was reproduced on fresh servers. Shrinking keeps the root cause and the severity, and a
//! run that TCP allows stays such a run.

pub(crate) mod execution;
mod finding;
mod reproducer;

pub use finding::Finding;
pub(crate) use reproducer::Reproducer;
