//! Everything that a server decides, as state machines that are given events and the time.
//!
//! Nothing here reads a clock, starts a thread, or touches a file or a socket. So the simulation and the models run
//! this very code.

mod adaptive_window;
#[doc(hidden)]
pub mod follower_batching;
pub(crate) mod key_table;
#[doc(hidden)]
pub mod lifecycle;
#[doc(hidden)]
pub mod monitor;
pub mod node_stepper;
pub(crate) mod replica;
pub mod router;
pub(crate) mod session_table;
pub(crate) mod task;
