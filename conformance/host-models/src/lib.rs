//! Stateright models of the protocols that raft-node runs around Raft. Each calls the code that ships, and supplies only
//! its environment. `raftgate model` runs them; this crate has no interface for other programs.

#[doc(hidden)]
pub mod harness;
#[doc(hidden)]
pub mod lifecycle;
#[doc(hidden)]
pub mod log;
#[doc(hidden)]
pub mod requests;
mod shared;
