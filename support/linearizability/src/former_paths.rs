//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::report::HistoryReport as Report;
