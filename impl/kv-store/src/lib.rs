//! The state machine of raft-kv, and its commands. raft-kv re-exports both modules. They are a separate crate so that
//! conformance testing can run the production store without building the HTTP server, TLS and the command line.
//!
//! Hidden items are for raft-kv's server only. Log events have targets below `raft_kv`, because operators filter by them.

pub mod command;
pub mod store;
