//! What a driver is asked and what it answers, and the driver of a Raft in Rust.

pub(crate) mod common_view;
pub(crate) mod driver;
pub(crate) mod host;
pub(crate) mod in_process;
pub(crate) mod input;
pub(crate) mod output;
pub(crate) mod reference;
pub(crate) mod serve;
pub(crate) mod view;
pub(crate) mod wire;
