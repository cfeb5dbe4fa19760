//! Turns a failing [`execution`] into a [`Finding`]: a [`Shrinker`] confirms it and shrinks its script.
//!
//! Invariants: every finding was reproduced on fresh servers. Shrinking keeps the root cause, never lowers the severity,
//! and adds no duplicated or reordered message to a run that had none.

pub(crate) mod execution;
mod finding;
mod shrinker;

pub use finding::Finding;
pub(crate) use shrinker::Shrinker;
