//! Deterministic simulation: production servers on simulated disks, networks and clocks, with clients and injected
//! faults. A seed decides everything in a run, so each run can be repeated.

pub mod clients;
pub mod cluster;
pub mod disk;
mod event_queue;
pub mod failure;
pub mod lazily_opened_store;
pub mod reference_store;
pub mod server;
pub mod simulate;
