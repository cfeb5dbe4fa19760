//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::transition_paths::LocalTransition as Step;

/// The former name of [`CompletedTests`](crate::CompletedTests).
#[deprecated(note = "renamed to `CompletedTests`")]
pub type Tried = crate::completed_tests::CompletedTests;
