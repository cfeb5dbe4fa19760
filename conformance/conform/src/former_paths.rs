//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::transition_paths::LocalTransition as Step;

/// The former name of [`CompletedTests`](crate::CompletedTests).
#[deprecated(note = "renamed to `CompletedTests`")]
pub type Tried = crate::completed_tests::CompletedTests;

/// The former name of [`trace_replay`](crate::trace_replay).
pub mod trace {
    pub use crate::trace_replay::{ReplayCounts as Held, replay as hold, *};
}
