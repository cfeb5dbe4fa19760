//! The steps of a run. A run is a list of them, so it can be shrunk, stored and read.

use std::fmt::{self, Debug};
use std::mem::{Discriminant, discriminant};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::replicated::Replicated;

/// A state that `check` can test: its commands and queries can be printed and serialized, and its results printed.
/// Implemented automatically.
pub trait Checkable:
    Replicated<
        Command: Clone + Debug,
        Answer: Debug,
        Query: Clone + Debug + Serialize + DeserializeOwned,
        Reply: Debug,
    >
{
}

impl<S> Checkable for S where
    S: Replicated<
            Command: Clone + Debug,
            Answer: Debug,
            Query: Clone + Debug + Serialize + DeserializeOwned,
            Reply: Debug,
        >
{
}

/// The number of steps up to which a run is short.
pub(super) const SHORT: usize = 60;

/// The number of a server in a cluster. One server alone has none.
pub(super) type At = Option<u64>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Step<C, Q> {
    Command(At, C),
    Query(At, Q),
    Alone(Event),
    Cluster(Fault),
    /// One server alone catches up, while another thread repeats the query.
    QueryDuring(CatchUp, Q),
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum CatchUp {
    Apply,
    Install,
}

pub(super) type StepOf<S> = Step<<S as Replicated>::Command, <S as Replicated>::Query>;

/// What can happen to the state machine of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Event {
    /// The log gets an entry without a command.
    Blank {
        changes_members: bool,
    },
    /// It applies the entries that it lacks, in one call. Most other steps begin with that.
    Apply,
    Sync,
    /// It returns a view, which is written when later entries have been applied.
    Snapshot,
    /// It gets the snapshot of another server in the place of the entries that it lacks.
    Install,
    /// It is started again. `chance` picks the moment during its last calls, and the writes that survive.
    Crash {
        loses_power: bool,
        chance: u64,
    },
    /// More than a second passes on the real clock.
    Pause,
}

/// What can happen to a cluster, or to its server of that number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Fault {
    Wait {
        milliseconds: u64,
    },
    Snapshot(u64),
    Kill(u64),
    LosePower(u64),
    Isolate(u64),
    /// Its messages are lost, and those of the others arrive.
    Mute(u64),
    StallState(u64),
    Disturb,
    HandOver,
    Join,
    Remove(u64),
    Heal,
}

/// The steps of one server alone, or those of a cluster with the seed of its delays and losses.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Run<C, Q> {
    pub(super) cluster: Option<u64>,
    pub(super) steps: Vec<Step<C, Q>>,
}

pub(super) type RunOf<S> = Run<<S as Replicated>::Command, <S as Replicated>::Query>;

impl<C, Q> Step<C, Q> {
    /// Returns the variant of a command. Commands that are no enum all have the same.
    pub(super) fn variant(&self) -> Option<Discriminant<C>> {
        if let Step::Command(_, command) = self { Some(discriminant(command)) } else { None }
    }

    pub(super) fn is_pause(&self) -> bool {
        matches!(self, Step::Alone(Event::Pause))
    }
}

impl<C: Debug, Q: Debug> fmt::Display for Step<C, Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Command(None, command) => write!(f, "command {command:?}"),
            Step::Command(Some(server), command) => write!(f, "n{server}: command {command:?}"),
            Step::Query(None, query) => write!(f, "query {query:?}"),
            Step::Query(Some(server), query) => write!(f, "n{server}: query {query:?}"),
            Step::QueryDuring(CatchUp::Apply, query) => {
                write!(f, "query {query:?}, while the server applies the entries so far")
            }
            Step::QueryDuring(CatchUp::Install, query) => {
                write!(f, "query {query:?}, while the server restores another server's snapshot")
            }
            Step::Alone(event) => f.write_str(event.text()),
            Step::Cluster(fault) => fmt::Display::fmt(fault, f),
        }
    }
}

impl Event {
    fn text(self) -> &'static str {
        match self {
            Event::Blank { changes_members: false } => "a new leader appends a no-op entry",
            Event::Blank { changes_members: true } => "an entry changes the membership",
            Event::Apply => "the server applies the entries so far",
            Event::Sync => "the server applies the entries so far, and calls `sync`",
            Event::Snapshot => "the server applies the entries so far, and begins a snapshot",
            Event::Install => "the server is behind, and restores another server's snapshot",
            Event::Crash { loses_power: false, .. } => {
                "the server is killed while or after it applies these, and restarts"
            }
            Event::Crash { loses_power: true, .. } => {
                "the server loses power while or after it applies these, and restarts"
            }
            Event::Pause => "the server resumes a second later than the fresh copy",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Wait { milliseconds } => write!(f, "{milliseconds} ms pass"),
            Fault::Snapshot(server) => write!(f, "n{server} takes a snapshot"),
            Fault::Kill(server) => write!(f, "n{server} is killed"),
            Fault::LosePower(server) => write!(f, "n{server} loses power"),
            Fault::Isolate(server) => write!(f, "n{server} is partitioned from the others"),
            Fault::Mute(server) => write!(f, "the messages of n{server} are lost"),
            Fault::StallState(server) => write!(f, "the state machine of n{server} stalls"),
            Fault::Disturb => f.write_str("the network drops, duplicates and delays messages"),
            Fault::HandOver => f.write_str("the leader transfers leadership"),
            Fault::Join => f.write_str("n4 joins"),
            Fault::Remove(server) => write!(f, "n{server} is removed"),
            Fault::Heal => f.write_str("all faults end, and all servers run"),
        }
    }
}
