//! The history of a run: that of raft-view, and what the state machines have shown.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_core::{Entry, NodeId, Payload, Term};
use raft_view::checks::broken_by;
use raft_view::history::{self, Decided};
use raft_view::properties::{Property, PropertySet};
use serde::{Deserialize, Serialize};

use crate::interface::common_view;
use crate::interface::view::{Position, View};

/// The history of a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct History {
    /// What the properties read.
    pub common: history::History,
    /// The longest list of commands that a state machine has had. It is all that is known where views have no log.
    pub(crate) commands: Vec<String>,
    /// The voters that leaders have counted before their configuration was committed.
    pub(crate) counted: BTreeSet<BTreeSet<NodeId>>,
    /// The changes of the members that a leader has taken up without an entry that shows them, by their places in the
    /// bounds.
    pub(crate) hidden_changes: BTreeSet<usize>,
}

/// An event that the history records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fact {
    /// One that raft-core has as well.
    Common(history::Fact),
    /// A state machine has these commands.
    StateMachine {
        applied: u64,
        commands: Vec<String>,
        /// Whether they came with a snapshot.
        restored: bool,
    },
    /// A snapshot that ends here is the base of a log.
    Snapshot(Position),
    /// A leader has committed entries while its log ended with these voters, which are not committed.
    Counted(BTreeSet<NodeId>),
    /// A leader has taken up the change at this place in the bounds, and its log does not show that.
    HiddenChange(usize),
}

impl History {
    /// Returns the history of servers that start like this. What they have then counts as committed.
    pub fn new(first: &View) -> History {
        let unknown = Entry { term: Term(first.snapshot.term), payload: Payload::Noop };
        let entries = (0..first.snapshot.index)
            .map(|_| unknown.clone())
            .chain(first.log.iter().map(common_view::entry));
        let decided =
            entries.map(|entry| Decided { entry, committed_in: Some(Term::ZERO) }).collect();
        History {
            common: history::History { decided, ..history::History::default() },
            commands: Vec::new(),
            counted: BTreeSet::new(),
            hidden_changes: BTreeSet::new(),
        }
    }

    /// Returns the decided entries up to an index; none if not all of them are decided.
    pub(crate) fn decided(&self, index: u64) -> Option<&[Decided]> {
        self.common.decided.get(..usize::try_from(index).ok()?)
    }

    /// Records a fact. Returns the properties that it breaks, and what is wrong if the logs do not show that.
    pub(crate) fn record(&mut self, fact: &Fact) -> (PropertySet, Option<String>) {
        let (property, wrong) = match fact {
            Fact::Common(fact) => return (broken_by(self.common.record(fact)), None),
            Fact::Counted(voters) => {
                self.counted.insert(voters.clone());
                return Default::default();
            }
            Fact::HiddenChange(place) => {
                self.hidden_changes.insert(*place);
                return Default::default();
            }
            Fact::StateMachine { applied, commands, restored } => {
                let property = if *restored {
                    Property::SnapshotIsPrefix
                } else {
                    Property::StateMachineSafety
                };
                (property, self.record_commands(*applied, commands))
            }
            Fact::Snapshot(Position { index, term }) => {
                let last = self.decided(*index).and_then(<[_]>::last);
                let wrong = last.is_none_or(|last| last.entry.term.0 != *term);
                let text = || {
                    format!(
                        "A snapshot ends at index {index} with term {term}, but no such entry is committed."
                    )
                };
                (Property::SnapshotIsPrefix, wrong.then(text))
            }
        };
        (wrong.iter().map(|_| property).collect(), wrong)
    }

    /// Records that a state machine has these commands, and has applied the log up to an index. Returns what is wrong
    /// with that, if anything is.
    pub fn record_commands(&mut self, applied: u64, commands: &[String]) -> Option<String> {
        self.record_state(applied, commands, false)
    }

    /// Does what [`History::record_commands`] does, for a state machine that applies a repeated command once.
    pub fn record_commands_once(&mut self, applied: u64, commands: &[String]) -> Option<String> {
        self.record_state(applied, commands, true)
    }

    fn record_state(&mut self, applied: u64, commands: &[String], once: bool) -> Option<String> {
        let has = || format!("The state machine has the commands [{}]", commands.join(" "));
        if let Some(decided) = self.decided(applied) {
            let command = |decided: &Decided| match &decided.entry.payload {
                Payload::Command(command) => {
                    Some(String::from_utf8_lossy(command.as_slice()).into_owned())
                }
                _ => None,
            };
            let all = decided.iter().filter_map(command);
            let expected: Vec<String> = if once { all.unique().collect() } else { all.collect() };
            if expected != commands {
                let (has, log) = (has(), expected.join(" "));
                return Some(format!("{has}, but the log up to index {applied} has [{log}]."));
            }
        }
        if commands.starts_with(&self.commands) {
            self.commands = commands.to_vec();
        }
        (!self.commands.starts_with(commands)).then(|| {
            format!("{}, but another state machine had [{}].", has(), self.commands.join(" "))
        })
    }
}
