//! Properties of raft-core as Rust closures. Write a [`Property`] once, and check it with three engines:
//!
//! | engine | call | a pass means |
//! | --- | --- | --- |
//! | proptest | [`Property::check_runs`], [`Property::check_runs_in`] | it holds in a sample of long random runs |
//! | an exhaustive search | [`Property::search`] | it holds in every run of a bounded configuration |
//! | the production node | [`Runs::replay_on`] | real servers do the same as the model in those runs |
//!
//! `docs/regression-tests.md` is the tutorial, and `docs/property-tests.md` shows the whole API.

mod assumption;
mod clients;
mod closure;
mod configuration;
mod coverage;
mod exhaustive;
mod guided;
mod history;
mod labels;
mod monitor;
mod panics;
mod progress;
mod property;
#[doc(hidden)]
pub mod random_runs;
mod regressions;
#[doc(hidden)]
pub mod report;
mod runs;
mod sample;
mod seed;
#[doc(hidden)]
pub mod shrink;
mod tally;
mod unexercised;
mod verdict;

#[doc(hidden)]
pub use assumption::broken_assumption;
pub use clients::{Acknowledged, Clients, Served};
pub use labels::label;
pub use property::{Property, check_runs};
pub use proptest::test_runner::TestCaseResult;
pub use proptest::{prop_assert, prop_assert_eq, prop_assert_ne, prop_assume};
pub use raft_checker::cluster::Cluster;
/// The types of a node, such as `Role`, `Index` and `Message`.
#[doc(no_inline)]
pub use raft_core;
#[doc(no_inline)]
pub use raft_trace::Action;
pub use runs::Runs;
