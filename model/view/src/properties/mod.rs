//! The properties that views can show: Figure 3 of the paper, and sharper statements that detect deep bugs after
//! fewer steps. Those that need the inside of raft-core are in raft-checker's `node_properties`.
//!
//! Each property has a file with its exact meaning and its *witness*. A witness is a situation that has to occur in
//! the explored states; otherwise the property would hold vacuously, because there was nothing to check. A property
//! concerns one step of one server, all servers together with the run's history, or both.

pub mod committed_on_majority;
pub mod election_safety;
pub mod leader_append_only;
pub mod leader_completeness;
pub mod liveness;
pub mod log_matching;
pub mod monotonic;
pub mod own_term_commit;
pub mod reads;
pub mod state_machine_safety;
pub mod vote_once;

pub use raft_trace::{Property, PropertySet, Witness, WitnessSet};
