//! What the tests share.

pub(crate) mod cluster;
pub(crate) mod http;
pub(crate) mod operator;
pub(crate) mod programs;
pub(crate) mod prometheus;
pub(crate) mod scripted;
