//! The tests of the searches, in one program: each system is compiled once.

mod checkpoints;
#[path = "support/doorbell.rs"]
mod doorbell;
mod processes;
mod refusals;
#[path = "support/restaurant.rs"]
mod restaurant;
mod same_servers;
#[path = "../examples/two_phase_commit/system.rs"]
mod system;
#[path = "support/threads.rs"]
mod threads;
mod two_phase_commit;
