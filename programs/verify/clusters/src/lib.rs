//! The second half of `cargo verify`: it model-checks clusters of raft-core, compares them with the baseline, and
//! reports the results. It depends on nothing that checks other Rafts or the server.
//!
//! `raftcheck` shares these modules. They are hidden, because no release keeps them.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod baseline_changes;
#[doc(hidden)]
pub mod baseline_comparison;
#[doc(hidden)]
pub mod bless;
mod blessed_core;
#[doc(hidden)]
pub mod command;
#[doc(hidden)]
pub mod counterexample;
#[doc(hidden)]
pub mod error;
mod figure_3;
#[doc(hidden)]
pub mod growth_limit;
#[doc(hidden)]
pub mod harm;
#[doc(hidden)]
pub mod keep;
#[doc(hidden)]
pub mod memory;
#[doc(hidden)]
pub mod overview;
#[doc(hidden)]
pub mod queries;
mod regenerate;
#[doc(hidden)]
pub mod side_by_side;
#[doc(hidden)]
pub mod table;
#[doc(hidden)]
pub mod verdict;
#[doc(hidden)]
pub mod watch;
