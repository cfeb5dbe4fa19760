//! Real nodes in the program of a user, whose state machine may fail or be slow.

pub(crate) mod bank;
mod cluster;
mod ends;
mod failures;
mod settings;
