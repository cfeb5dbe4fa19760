//! Compares raft-core with the TLA+ specification in `specs/tla`, by means of TLC.
//!
//! | module | content |
//! | --- | --- |
//! | [`export`] | the local transitions of configurations, as TLA+ modules |
//! | [`steps`] | the comparison of these transitions with the specification |
//! | [`difference`] | a step with two answers, for people |
//! | [`clusters`] | the comparison of the tuples of servers that each side reaches by itself |
//! | [`counterexample`] | a trace of TLC as a trace of `raftcheck` |
//! | [`tlc`] | TLC: its installation, and a run of it |
//! | [`itf`], [`dot`] | runs and state graphs for other tools |

pub mod clusters;
pub mod counterexample;
mod decode;
pub mod difference;
pub mod dot;
mod encode;
mod error;
pub mod export;
pub mod itf;
mod search;
mod step;
pub mod steps;
pub mod tlc;
mod transcript;
mod value;

pub use error::Error;
