//! Scenarios: a cluster that starts from given terms, votes and logs, and questions about everything
//! that can happen from there on.
//!
//! A question is answered by exploring every state over any network within the bounds of the scenario.
//! `specs/scenarios/README.md` describes the files and the language of the questions.
//!
//! | module | content |
//! | --- | --- |
//! | [`mod@file`] | a scenario and its file |
//! | [`catalog`] | the scenarios that the program carries |
//! | [`servers`] | the terms, votes and logs at the start, and whether they are possible |
//! | [`predicate`] | a statement about the servers, true or false in a state |
//! | [`mistake`] | a mistake at a place of a text |
//! | [`message_kind`] | the kinds of messages, by name |
//! | [`question`] | a question, and its possible answers |
//! | [`parser`] | the language of questions |
//! | [`asked_cluster`] | the cluster of a scenario as a system for [`raft_explore`] |
//! | [`ask`] | a scenario from start to answers |

pub mod ask;
pub mod asked_cluster;
pub mod catalog;
pub mod file;
pub mod message_kind;
pub mod mistake;
pub mod parser;
pub mod predicate;
pub mod question;
pub mod servers;
