//! The properties that need the inside of raft-core: its writes, its messages, or its inputs for a schedule. Figure 3
//! and the others that any Raft shows are in [`raft_view::properties`].
//!
//! Each property has a file with its exact meaning and its witness.

pub mod can_recover;
pub mod commit_is_fact;
pub mod commit_not_stalled;
pub mod connectivity;
pub mod disk_is_fact;
pub(crate) mod fair_schedule;
pub mod honest_pre_votes;
pub mod latest_membership;
pub mod match_is_fact;
pub mod no_captive_leader;
pub mod nothing_rejected;
pub mod one_change_at_a_time;
pub mod promise_is_durable;
pub mod property_checks;
pub mod reads_end;
pub mod recovers_on_any_graph;
pub mod snapshot_prefix;
pub(crate) mod stall;
pub mod transfer_ends;
pub mod undisturbed;
mod unfolded_server;
pub(crate) mod viewed_server;
pub mod votes_are_facts;

#[doc(hidden)]
pub use fair_schedule::FAIRNESS;
pub use unfolded_server::UnfoldedServer;
pub(crate) use unfolded_server::unfolded;
