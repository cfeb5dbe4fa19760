//! The model of [`raft_node_core::decisions::router`] and of the session table, over an abstract log.
//!
//! | file | content |
//! | --- | --- |
//! | `model` | the stateright `Model`: the first state, the possible actions, the properties |
//! | `properties` | what has to hold |
//! | `configurations` | the bounds, and the vacuity checks |
//! | `world`, `action` | the cluster with its network and callers, and the actions |
//! | `server` | the event loop around the shipped router |
//! | `raft` | the abstraction of Raft |
//! | `machine` | the shipped sessions, around a state that records its commands |

mod action;
mod configurations;
mod machine;
mod model;
mod properties;
mod raft;
mod server;
mod world;

pub use configurations::searches;
