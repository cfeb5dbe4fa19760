//! Explores bounded clusters of raft-core exhaustively. The properties of the paper's Figure 3, the verdict and the
//! pictures are those of [`raft_view`].
//!
//! | module | content |
//! | --- | --- |
//! | [`cluster`] | the model: servers with disks, and messages |
//! | [`node_properties`] | the properties that need the inside of raft-core |
//! | [`property_checks`] | the checks of all properties after each step |
//! | [`config`], [`claim`], [`features`] | bounded configurations, what each claims, and which features they combine |
//! | [`bounded_cluster`] | the cluster of a configuration as a system for [`raft_explore`] |
//! | [`stateright_model`] | the same as a plain model of stateright: slow, but readable |
//! | [`searches`], [`check`] | the searches and the simulation, and one configuration from start to verdict |
//! | `action_coverage` | which kinds of action took effect in a search |
//! | [`runs`] | runs that are replayed from a trace, explained, or made step by step |
//! | [`damage`] | a run of a whole cluster in which a broken obligation does damage |
//! | [`query`], [`mistake`] | the language of invariants and questions, and errors in a text |
//! | [`scenario`] | clusters that start from given logs, and questions about them |
//! | [`baseline`] | the behaviour that was accepted last, and the differences from it |
//! | [`asked_rules`], [`decisive_answers`], [`coverage`], [`rule_map`] | which rules of Raft made a difference |
//! | [`mutants`] | mutation testing: versions of Raft with a mistake, and the checks that find it |

#[doc(hidden)]
pub mod action_coverage;
pub mod asked_rules;
pub mod baseline;
pub mod bounded_cluster;
pub mod check;
pub mod claim;
pub mod cluster;
pub mod config;
pub mod coverage;
pub mod damage;
pub mod decisive_answers;
mod embedded;
pub mod features;
mod fingerprint;
mod former_paths;
mod growth;
mod message_relevance;
pub mod mistake;
pub mod mutants;
pub mod node_properties;
pub mod property_checks;
pub mod query;
pub mod rule_map;
pub mod runs;
pub mod scenario;
mod script;
pub mod searches;
mod simulation;
pub mod stateright_model;
mod trivial_queries;
mod viewed_server;

#[doc(hidden)]
pub use former_paths::*;
pub use raft_explore::{any_network, bounded_network, control};
