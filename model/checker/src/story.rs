//! A run as tables and pictures tell it, whichever Raft made it.

use std::collections::{BTreeMap, VecDeque};

use raft_core::NodeId;
use raft_trace::{Action, Envelope};

use crate::cluster::server::Server;
use crate::notation::{describe_action, describe_message};
use crate::properties::PropertySet;
use crate::replay::Replay;

/// A run, with its actions and messages in words. Steps are counted from 0.
#[derive(Clone, Debug)]
pub struct Story {
    /// The servers before the first step.
    pub start: Vec<Server>,
    /// The steps.
    pub steps: Vec<Step>,
    /// The step that breaks a property, with all that it breaks.
    pub violation: Option<(usize, PropertySet)>,
    /// The earlier step that the violation contradicts.
    pub contradicted: Option<usize>,
}

/// A step of a story.
#[derive(Clone, Debug)]
pub struct Step {
    /// The server that takes the step, or the receiver of its message.
    pub server: NodeId,
    /// What happens, in one line.
    pub text: String,
    /// The message that the step is about.
    pub message: Option<Message>,
    /// The servers after the step.
    pub after: Vec<Server>,
}

/// A message under way.
#[derive(Clone, Debug)]
pub struct Message {
    /// The sender.
    pub from: NodeId,
    /// The content, in one line.
    pub text: String,
    /// What happens to it.
    pub fate: Fate,
    /// Where its way began, if that way ends here and began within the run.
    pub departure: Option<Departure>,
}

/// What a step does to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The receiver gets it.
    Delivered,
    /// The network loses it.
    Lost,
    /// The network makes a copy.
    Copied,
}

/// The origin of a message or of a copy of it.
#[derive(Clone, Copy, Debug)]
pub struct Departure {
    /// The step.
    pub step: usize,
    /// Whether it is a copy that the network made of a message under way.
    pub is_copy: bool,
}

impl Story {
    /// Returns the servers before a step.
    pub(crate) fn before(&self, step: usize) -> &[Server] {
        step.checked_sub(1).map_or(&self.start, |last| &self.steps[last].after)
    }

    /// Returns whether some server goes down.
    pub(crate) fn has_crash(&self) -> bool {
        let ends = |(was, is): (&Server, &Server)| was.process.is_some() && is.process.is_none();
        let mut steps = self.steps.iter().enumerate();
        steps.any(|(place, step)| self.before(place).iter().zip(&step.after).any(ends))
    }
}

impl Step {
    /// Returns what happens to the message, if the step is about one.
    pub(crate) fn fate(&self) -> Option<Fate> {
        self.message.as_ref().map(|message| message.fate)
    }
}

impl From<&Replay> for Story {
    /// Pairs every delivery and loss with the oldest departure of an equal message.
    fn from(replay: &Replay) -> Story {
        let mut under_way: BTreeMap<&Envelope, VecDeque<Departure>> = BTreeMap::new();
        let mut steps = Vec::new();
        for (place, step) in replay.steps.iter().enumerate() {
            let carried = match &step.action {
                Action::Deliver(envelope) => Some((envelope, Fate::Delivered)),
                Action::Drop(envelope) => Some((envelope, Fate::Lost)),
                Action::Duplicate(envelope) => Some((envelope, Fate::Copied)),
                _ => None,
            };
            let message = carried.map(|(envelope, fate)| {
                let departures = under_way.entry(envelope).or_default();
                let departure = if fate == Fate::Copied {
                    departures.push_back(Departure { step: place, is_copy: true });
                    None
                } else {
                    departures.pop_front()
                };
                let text = describe_message(&envelope.message);
                Message { from: envelope.from, text, fate, departure }
            });
            for envelope in &step.sent {
                let sending = Departure { step: place, is_copy: false };
                under_way.entry(envelope).or_default().push_back(sending);
            }
            let receiver = carried.map(|(envelope, _)| envelope.to);
            steps.push(Step {
                server: receiver.or(step.action.server()).unwrap_or(NodeId(1)),
                text: describe_action(&step.action),
                message,
                after: step.after.servers.clone(),
            });
        }
        Story {
            start: replay.start.servers.clone(),
            steps,
            violation: replay.violation(),
            contradicted: replay.contradicted(),
        }
    }
}
