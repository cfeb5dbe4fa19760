//! A small Raft with a switch for each of many published bugs: a benchmark for tools that look for bugs.
//!
//! Without a [`Bug`] it is meant to be safe and live, whatever the other [`Switches`] say. Each mistake stands beside
//! the rule that it breaks, at a call of `has`. `bugs.toml` or `fixes.toml` has its source, and a scenario in which it
//! does harm.
//!
//! "Paper" is Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm* (2014), and "thesis" is
//! Ongaro, *Consensus: Bridging Theory and Practice* (2014).

mod bug;
mod clock;
mod dispatch;
mod durability;
mod election;
mod errors;
mod following;
mod host;
mod job;
mod jobs;
mod lease;
mod log;
mod members;
mod message;
mod node;
mod parts;
mod reads;
mod replication;
mod sending;
mod snapshot;
mod state_machine;
mod storage;
mod switches;
mod transfer;
mod window;

pub use bug::Bug;
pub use host::Host;
pub use job::Kinds;
pub use switches::Switches;
