//! The names of earlier releases. Programs that use them keep compiling.

/// The former name of [`step_mismatch`](crate::step_mismatch).
pub mod difference {
    pub use crate::step_mismatch::StepMismatch as Difference;
}
