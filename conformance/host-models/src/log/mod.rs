//! The model of the log store and of startup, on a simulated disk.
//!
//! Nothing of the store is abstracted: each step runs `raft_node_core::startup` and `LogStore` on the disk of `raft-testbed`. A
//! store cannot be cloned, so a state is the disk after the last power loss, with the steps since then.

mod image;
mod model;
mod server;
mod step;

pub use model::searches;
