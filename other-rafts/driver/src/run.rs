//! A run of real servers, from their first starts on.

use itertools::Itertools as _;
use raft_support::printable::printable_line;
use raft_view::properties::{Property, PropertySet};
use serde::{Deserialize, Serialize};

use crate::interface::input::Input;
use crate::interface::output::Sent;
use crate::interface::view::View;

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

/// An answer that arrives at a call which was opened after the answer was sent.
#[derive(Clone, Debug)]
pub struct ReusedAnswer {
    /// The step at which it arrives, from 0 on.
    pub step: usize,
    /// The step at which the call was opened.
    pub opened: usize,
    /// The arrival of the call's request, which the run lacks.
    pub request: Action,
}

impl Run {
    /// Returns the properties that the run breaks, the most telling one first.
    pub fn broken(&self) -> impl Iterator<Item = Property> {
        let marked = self.violation.iter().map(|(_, broken)| *broken);
        let all =
            marked.chain(self.steps.iter().map(|step| step.broken)).flat_map(PropertySet::iter);
        all.chain(self.stuck.iter().map(|stuck| stuck.property)).unique()
    }

    /// Returns the first answer that was given to an earlier call with the same request. Any network can deliver it
    /// again, but a transport that numbers its calls cannot.
    pub fn reused_answer(&self) -> Option<ReusedAnswer> {
        self.steps.iter().enumerate().find_map(|(step, RunStep { action, message, .. })| {
            let Input::Receive { from, answers: Some(request), .. } = &action.input else {
                return None;
            };
            let of = |server| {
                let latest_first = self.steps[..step].iter().enumerate().rev();
                latest_first.filter(move |(_, it)| it.action.server == server)
            };
            let is_open = |it: &RunStep| {
                it.after.calls.iter().any(|call| (call.to, &call.message) == (*from, request))
            };
            let (opened, _) = of(action.server).take_while(|(_, it)| is_open(it)).last()?;
            let (sent, _) = of(*from)
                .find(|(_, it)| it.sent.iter().any(|sent| Some(sent) == message.as_ref()))?;
            let input =
                Input::Receive { from: action.server, message: request.clone(), answers: None };
            let request = Action { server: *from, input };
            (sent < opened).then_some(ReusedAnswer { step, opened, request })
        })
    }
}

impl RunStep {
    /// Returns the step in one line, like `n2 <- n1 vote? t1 log start`.
    pub fn text(&self) -> String {
        describe(self.action.server, &self.action.input, self.message.as_ref())
    }
}

/// Describes the input of a server as raft-view describes an action.
pub fn describe(server: u64, input: &Input, message: Option<&Sent>) -> String {
    let message = message.map_or_default(Sent::line);
    let what = match input {
        Input::Receive { from, .. } => &format!("<- n{from} {message}"),
        Input::Host(input) => &printable_line(&input.to_string()),
        Input::Disconnect { peer } => &format!("connection to n{peer} breaks"),
        Input::Fail { to, .. } => &format!("call to n{to} fails: {message}"),
        Input::ElectionTimeout => "election timeout",
        Input::Heartbeat => "heartbeat",
        Input::Propose { command } => &format!("<- client: {command}"),
        Input::Restart { writes: None } => "CRASH and restart",
        Input::Restart { writes: Some(writes) } => {
            &format!("CRASH and restart, keeps {writes} of that step's writes")
        }
        Input::Read { id } => &format!("<- client: read {id}"),
        Input::Transfer { to } => &format!("hands over to n{to}"),
        Input::EndTransfer => "ends the transfer",
        Input::ChangeMembers { voters, learners } => {
            let sets = [voters, learners].into_iter().filter(|set| !set.is_empty());
            &format!("<- operator: members {}", sets.map(|set| set.iter().join(",")).join("+"))
        }
        Input::Snapshot => "takes a snapshot",
        Input::CheckQuorum => "check quorum",
        Input::LeaderSilent => "leader silent",
    };
    format!("n{server} {what}")
}
