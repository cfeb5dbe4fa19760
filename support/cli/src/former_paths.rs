//! The names of earlier releases. Programs that use them keep compiling.

pub use crate::file_kind as kind;
