//! Real nodes in the program of a user, whose state machine may fail or be slow.

mod bank;
mod cluster;
mod ends;
mod failures;
mod settings;
