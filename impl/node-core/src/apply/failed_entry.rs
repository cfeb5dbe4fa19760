//! Names the entry at which a state machine has failed. A poison command fails on every server, and at every start.

use std::cell::Cell;
use std::ops::RangeInclusive;

use raft_core::{Index, Payload};

use crate::decisions::node_stepper::Task;
use crate::types::StateMachineError;

thread_local! {
    static ANNOUNCED: Cell<Option<Index>> = const { Cell::new(None) };
}

/// Lets a state machine say which entry of a batch it applies next, because it cannot be asked after a failure.
#[inline]
pub fn announce_entry(index: Index) {
    ANNOUNCED.set(Some(index));
}

/// An error of the state machine, with its place in the log.
#[derive(Debug, thiserror::Error)]
#[error("{source}, {place}")]
pub(crate) struct PlacedError {
    pub(crate) source: StateMachineError,
    pub(crate) place: String,
}

/// The part of the log on which a task works.
pub(crate) enum Place {
    Snapshot(Index),
    Entries(RangeInclusive<Index>),
}

impl Place {
    /// Returns the place of a task that this thread is about to run. Entries around its commands are not suspected.
    pub(crate) fn before(task: &Task) -> Place {
        ANNOUNCED.set(None);
        match task {
            Task::Restore(snapshot) => Place::Snapshot(snapshot.last_included_index),
            Task::Apply { first, entries } => {
                let commands =
                    || entries.iter().map(|it| matches!(it.payload, Payload::Command(_)));
                let from = commands().position(|it| it).unwrap_or(0);
                let to = commands().rposition(|it| it).unwrap_or(entries.len().saturating_sub(1));
                Place::Entries(first.plus(from)..=first.plus(to))
            }
        }
    }

    /// Returns the place at which the task has failed.
    pub(crate) fn narrowed(self) -> Place {
        ANNOUNCED.take().map_or(self, |index| Place::Entries(index..=index))
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Place::Snapshot(index) => format!("at the snapshot of index {index}"),
            Place::Entries(it) if it.start() == it.end() => {
                format!("at the entry of index {}", it.start())
            }
            Place::Entries(it) => format!("at an entry of index {} to {}", it.start(), it.end()),
        }
    }

    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            Place::Snapshot(_) => "",
            Place::Entries(it) if it.start() == it.end() => {
                " (if every server stops there, deploy a binary that can apply it, or view it with \
                 `Service::command_at` and drop it with `Service::recover_without`)"
            }
            Place::Entries(_) => {
                " (restart this server to learn which: it then applies them one by one)"
            }
        }
    }
}
