//! Deterministic simulation of production nodes with any state machine: simulated disks, networks and clocks. A seed
//! decides everything in a run, so each run can be repeated.
//!
//! An [`Application`](application::Application) says what runs on the nodes. The key-value store is one, in
//! `raft-simulation`. The state of a user is another, in `checked-raft`.

pub mod application;
pub mod cluster;
pub mod disk;
pub mod event_queue;
pub mod failure;
pub mod routed;
pub mod server;
