//! Explores bounded Raft clusters exhaustively and checks the properties of the paper's Figure 3.
//!
//! | module | content |
//! | --- | --- |
//! | [`properties`] | the properties, each with its exact meaning and its witness |
//! | [`property_checks`] | the checks of each property after each step |
//! | [`cluster`] | the cluster model: the actions of servers, disks and messages |
//! | [`decisive_answers`] | the answers of the rules in a local transition |
//! | [`behaviour`] | what servers did in an exploration, in classes |
//! | [`baseline`] | the behaviour that was accepted last, and the differences from it |
//! | [`coverage`] | the rules that made a difference in the explored states |
//! | [`mutants`] | versions of Raft with a mistake, and the checks that find it |
//! | [`protocol`] | the protocol that runs on the servers of the model |
//! | [`config`] | bounded configurations, with the cases that they leave out |
//! | [`claim`] | what a configuration claims when it holds, in one sentence |
//! | [`features`] | which configurations have which features of Raft together |
//! | [`bounded_cluster`] | the cluster of a configuration as a system for [`raft_explore`] |
//! | [`searches`] | the searches of [`raft_explore`] for that cluster |
//! | [`check`] | one configuration from start to verdict |
//! | [`trace_file`] | the traces that a user names |
//! | [`replay`] | a run, step by step |
//! | [`story`] | a run of any Raft, as tables and pictures tell it |
//! | [`server_state`] | a server as data, in the paper's words |
//! | [`log_figure`], [`term_colours`] | the logs of servers on a page, like the paper's figures |
//! | [`run_table`], [`explanation`], [`diagram`] | a run for people: table, words, pictures |
//! | [`scenario`] | clusters that start from given logs, and questions about them |
//! | [`explorer`] | a run that somebody makes step by step |
//! | [`stateright_model`] | the cluster of a configuration as a model of stateright: slow, but readable |

pub mod baseline;
pub mod behaviour;
pub mod bounded_cluster;
pub mod check;
pub mod claim;
pub mod cluster;
pub mod config;
pub mod coverage;
pub mod decisive_answers;
pub mod diagram;
mod embedded;
pub mod exit_code;
pub mod explanation;
pub mod explorer;
pub mod features;
mod growth;
pub mod log_figure;
mod message_relevance;
pub mod mutants;
pub mod notation;
pub mod properties;
pub mod property_checks;
pub mod protocol;
pub mod replay;
pub mod rule_map;
pub mod run_table;
pub mod scenario;
mod script;
pub mod searches;
pub mod server_state;
pub mod stateright_model;
pub mod story;
pub mod term_colours;
pub mod trace_file;

pub use raft_explore::{any_network, bounded_network, control};
pub use raft_support::text_width;

/// The former name of [`stateright_model`].
#[deprecated(note = "its name is `stateright_model`")]
pub mod plain {
    pub use crate::stateright_model::{
        StaterightModel as PlainModel, StaterightState as PlainState,
    };
}

/// The former name of [`decisive_answers`].
#[deprecated(note = "its name is `decisive_answers`")]
pub mod rule_answers {
    pub use crate::decisive_answers::RuleAnswers;
}
