//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::counterexample::Counterexample as Finding;
pub use crate::report::SolutionReport as Report;
