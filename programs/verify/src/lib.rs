//! The first half of `cargo verify`: it checks single steps of raft-core. It does not depend on the model checker, so
//! after an edit its verdict comes long before that is compiled. The second half is `raft-verify-clusters`.
//!
//! `raftcheck` and `raftgate` share these modules. They are hidden, because no release keeps them.

#![deny(clippy::print_stdout, clippy::print_stderr)]

#[doc(hidden)]
pub mod args;
#[doc(hidden)]
pub mod claims;
#[doc(hidden)]
pub mod command;
mod moved_step;
#[doc(hidden)]
pub mod proof_record;
#[doc(hidden)]
pub mod steps;
#[doc(hidden)]
pub mod thresholds;
mod tokens;
#[doc(hidden)]
pub mod wrong_step;
