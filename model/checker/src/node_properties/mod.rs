//! The properties that depend on raft-core's internals (its writes, its messages, or the inputs that drive a schedule),
//! and the code that checks all properties after each step.
//!
//! **The five properties of the paper's Figure 3 are defined in [`raft_view::properties`]**, with the others that apply
//! to any Raft implementation. Log Matching, for example, is in `log_matching.rs` there, and
//! [`property_checks::check_cluster`] checks it through [`raft_view::checks::check_cluster`].
//!
//! Each property has a file that states its exact meaning and its *witness*: a situation that a search must reach to
//! show that the property did not hold vacuously. By convention, `broken` returns whether the property is violated, and
//! `witnessed` whether its witness is reached.
//!
//! | role | files |
//! | --- | --- |
//! | calls every check; start here | [`property_checks`] |
//! | elections | [`votes_are_facts`], [`honest_pre_votes`] |
//! | replication and commitment | [`match_is_fact`], [`commit_is_fact`], [`commit_not_stalled`] |
//! | durability and snapshots | [`disk_is_fact`], [`promise_is_durable`], [`snapshot_prefix`] |
//! | membership changes | [`latest_membership`], [`one_change_at_a_time`] |
//! | reads, and the contract of `step` | [`reads_end`], [`nothing_rejected`] |
//! | leader stability and leadership transfer | [`undisturbed`], [`no_captive_leader`], [`transfer_ends`] |
//! | liveness in all fair runs | [`can_recover`]; its search is [`crate::fair_runs`] |
//! | liveness with cut links, within some rounds | [`recovers_on_any_graph`], [`connectivity`] |
//! | one order of deliveries, for that and for leader stability | `fair_schedule`; `stall` shows its loops |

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
pub mod votes_are_facts;
