//! Everything that a server decides, as state machines that are given events and the time.
//!
//! Nothing here reads a clock, starts a thread, or touches a file or a socket. So the simulation and the models run
//! this very code.

mod adaptive_window;
pub mod follower_batching;
pub(crate) mod key_table;
pub mod lifecycle;
pub mod monitor;
pub mod node_stepper;
pub mod replica;
pub mod router;
pub(crate) mod session_table;
pub mod task;
