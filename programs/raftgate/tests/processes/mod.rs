//! `raftd` processes on loopback, three in most tests, are killed and cut off from each other. Their
//! guarantees are checked.
//!
//! These tests check what `raftgate chaos` does not: the servers' trace logs, and that leaders are
//! stable. Time and failures are real: processes are killed by SIGKILL,
//! connections go through the proxies of `raftgate chaos` that stall and reset them, and time is the machine's. So
//! no run is like another one. The following must hold in each run:
//!
//! - The history of the clients is linearizable.
//! - The logs of all servers, over all their incarnations, are a behaviour of the model.
//! - No server ends by itself, and all servers catch up after the last failure.
//! - Enough events have happened for the run to be meaningful.

mod clients;
mod cluster;
mod latency;
mod outages;
mod planned_stops;
pub(crate) mod program;
mod replacement;
mod snapshots;
mod tampered;
mod verdict;
