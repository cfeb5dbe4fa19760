//! What the tests of the real programs share.

pub(crate) mod cluster;
pub(crate) mod http;
pub(crate) mod operator;
pub(crate) mod programs;
pub(crate) mod prometheus;
