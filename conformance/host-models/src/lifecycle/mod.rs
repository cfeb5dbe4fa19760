//! The model of [`raft_node_core::decisions::lifecycle`]: pods with disks, an operator, an unreliable network, and a twin deployment.
//!
//! | file | content |
//! | --- | --- |
//! | `model` | the stateright `Model`: the first state, the possible actions, the properties |
//! | `properties` | what has to hold, and the vacuity checks |
//! | `hindsight` | when no protocol could have noticed an operator error |
//! | `configurations` | the bounds |
//! | `steps`, `procedures`, `inquiries` | the transition function, the operator's steps, and the servers' own |
//! | `raft` | the abstraction of Raft |
//! | `world`, `pod`, `action` | the state and the actions |
//! | `network` | the addresses behind NAT and gateways |
//! | `outcome` | what can be observed of real servers too |

mod action;
mod configurations;
mod hindsight;
mod inquiries;
mod model;
mod network;
mod outcome;
mod pod;
mod procedures;
mod properties;
mod raft;
mod steps;
mod world;

pub use action::{Action, Fault, Kind};
pub use configurations::{Configuration, GUARDS, configurations};
pub use model::searches;
pub use network::Network;
pub use outcome::Observation;
pub use pod::{Loss, place_of};
pub use procedures::Operation;
pub use world::World;
