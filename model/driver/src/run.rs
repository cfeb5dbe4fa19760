//! A run of real servers, from their first starts on.

use raft_checker::properties::{Property, PropertySet};
use serde::{Deserialize, Serialize};

use crate::input::Input;
use crate::output::Sent;
use crate::view::View;

/// A run. Every step was taken by a real server that had taken all its steps before.
#[derive(Clone, Debug)]
pub struct Run {
    /// The servers before the first step.
    pub start: Vec<View>,
    /// The steps.
    pub steps: Vec<RunStep>,
    /// The step that breaks a property, from 0 on, with all that it breaks. Figure 3 goes before the others.
    pub violation: Option<(usize, PropertySet)>,
    /// The earlier step that the violation contradicts: the first of two elections, or a commitment.
    pub contradicted: Option<usize>,
    /// The attempt to recover after the last step, if it fails.
    pub stuck: Option<Stuck>,
}

/// An input of a server. A list of them is a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    /// The server.
    pub server: u64,
    /// Its input.
    #[serde(flatten)]
    pub input: Input,
}

/// A step of a run.
///
/// A crash between two writes is two steps: the input, with the messages that left before the crash, and a
/// [restart](Input::Restart) that says how many writes were done.
#[derive(Clone, Debug)]
pub struct RunStep {
    /// The server and its input.
    pub action: Action,
    /// The message that arrives, or the request of the call that fails.
    pub message: Option<Sent>,
    /// The messages that the server sends.
    pub sent: Vec<Sent>,
    /// The server after the step.
    pub after: View,
    /// The server if it restarted then: what its disk has.
    pub restarted: View,
    /// The properties that the step breaks.
    pub broken: PropertySet,
    /// What is wrong, if the views do not show it: the text of a panic, for example.
    pub detail: Option<String>,
}

/// Servers that can talk to each other, and do not get on.
#[derive(Clone, Debug)]
pub struct Stuck {
    /// [`Property::CanRecover`] or [`Property::TransferEnds`].
    pub property: Property,
    /// The servers that are up.
    pub up: Vec<u64>,
    /// What does not happen, in a sentence.
    pub reason: String,
    /// All steps of the attempt.
    pub steps: Vec<RunStep>,
}
