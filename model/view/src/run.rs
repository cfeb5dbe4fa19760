//! A run as tables and pictures tell it, whichever Raft made it.

use raft_core::NodeId;

use crate::properties::PropertySet;
use crate::view::View;

/// A run, with its actions and messages in words. Steps are counted from 0.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Run {
    /// The servers before the first step.
    pub start: Vec<View<'static>>,
    /// The steps.
    pub steps: Vec<Step>,
    /// The step that breaks a property, with all that it breaks.
    pub violation: Option<(usize, PropertySet)>,
    /// The earlier step that the violation contradicts.
    pub contradicted: Option<usize>,
    /// Further steps that break an obligation. They are marked like the one that is contradicted.
    pub also_wrong: Vec<usize>,
    /// The first step of a loop: the steps from there to the end repeat for ever.
    pub loop_start: Option<usize>,
}

/// A step of a run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Step {
    /// The server that takes the step, or the receiver of its message.
    pub server: NodeId,
    /// What happens, in one line.
    pub text: String,
    /// The message that the step is about.
    pub message: Option<Message>,
    /// The servers after the step.
    pub after: Vec<View<'static>>,
}

/// A message in flight.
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
    /// Whether it is a copy that the network made of a message in flight.
    pub is_copy: bool,
}

impl Run {
    /// Returns a run of these servers, without a step.
    pub fn new(start: Vec<View<'static>>) -> Run {
        Run {
            start,
            steps: Vec::new(),
            violation: None,
            contradicted: None,
            also_wrong: Vec::new(),
            loop_start: None,
        }
    }

    /// Adds a [`Step`].
    pub fn push(
        &mut self,
        server: NodeId,
        text: String,
        message: Option<Message>,
        after: Vec<View<'static>>,
    ) {
        self.steps.push(Step { server, text, message, after });
    }

    /// Returns the servers before a step.
    pub(crate) fn before(&self, step: usize) -> &[View<'static>] {
        step.checked_sub(1).map_or(&self.start, |last| &self.steps[last].after)
    }

    /// Returns the steps that repeat for ever. The range is empty if there is no loop.
    pub(crate) fn loop_steps(&self) -> std::ops::Range<usize> {
        self.loop_start.unwrap_or(self.steps.len())..self.steps.len()
    }

    /// Returns whether some server goes down.
    pub(crate) fn has_crash(&self) -> bool {
        let ends = |(was, is): (&View<'_>, &View<'_>)| !was.is_down() && is.is_down();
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
