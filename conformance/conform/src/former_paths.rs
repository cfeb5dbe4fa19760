//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::transition_paths::LocalTransition as Step;

/// The former name of [`CompletedTests`](crate::CompletedTests).
#[deprecated(note = "renamed to `CompletedTests`")]
pub type Tried = crate::completed_tests::CompletedTests;

/// Former names in the module `trace`.
pub(crate) mod trace {
    pub use crate::trace::{ReplayCounts as Held, replay as hold};
}
