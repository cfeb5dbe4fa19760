//! A production server without its event loop and its network: what it decides, what it sends, and what it stores.
//!
//! Conformance, the simulation and the host models drive this crate, and can stop it between any two steps.
//! `raft-node` runs the same code on threads and sockets, and re-exports what programs use. The rest can change in any
//! release.
//!
//! Each module uses only those below it in this table, which a test checks:
//!
//! | module | content | must not |
//! | --- | --- | --- |
//! | [`startup`] | opens a data directory | start on data that it cannot read whole |
//! | `error` | [`NodeError`] | |
//! | [`apply`] | runs the program's [`StateMachine`], with sessions | call it again after a failure |
//! | [`snapshot_transfer`] | both sides of a snapshot's transfer | offer the node a file that is not durable |
//! | [`storage`] | the write-ahead log, the snapshots and the small files | report a write before it is durable |
//! | [`threads`] | locks, stacks and panics | know anything of Raft |
//! | [`decisions`] | the `node_stepper`, the `replica`, the `router`, the monitor and the lifecycle | use a clock, a thread, a file or a socket |
//! | [`metrics`] | the metrics, and the name of the service on them | |
//! | [`messages`] | the protocol between servers | trust received bytes |
//! | `types` | the plain data that all layers share, and the trait [`StateMachine`] | |
//!
//! The crate's name begins with that of `raft-node`, so the log filter `raft_node=debug` selects the lines of both.

#![expect(
    clippy::missing_errors_doc,
    reason = "the errors are those of the file system, or explain themselves"
)]

pub mod apply;
pub mod decisions;
mod error;
pub mod messages;
pub mod metrics;
pub mod snapshot_transfer;
pub mod startup;
pub mod storage;
pub mod threads;
mod types;

pub use error::NodeError;
pub use types::*;
