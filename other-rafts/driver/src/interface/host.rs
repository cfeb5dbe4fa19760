//! What a driver may offer of the host around its Raft: jobs, errors, new members, clients and time.
//! `docs/driver-host.md` describes it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::interface::view::is_default;

/// What a driver offers of its host. Begin with the [default](Offers::default), which offers nothing, and set fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Offers {
    /// The kinds of the jobs that can be [held](HostInput::Hold), one word each: `write`, `apply`.
    pub jobs: Vec<String>,
    /// Whether [operations can fail](HostInput::Error).
    pub errors: bool,
    /// Whether a server can start outside the cluster: its id is not among the `servers` of its start.
    pub joining: bool,
    /// Whether learners campaign on purpose, because one may have become a voter without knowing it.
    pub learners_campaign: bool,
    /// Whether the driver says what became of proposals.
    pub outcomes: bool,
    /// Whether a command that is proposed again is applied once.
    pub retries: bool,
    /// Whether servers that do not lead take the requests of clients and operators too.
    pub any_server: bool,
    /// The virtual clock of its servers, if they have one.
    pub clock: Option<Timing>,
    /// Whether the Raft has threads of its own, so that one request may get two answers.
    pub threads: bool,
}

/// What a Raft promises about time, and what it assumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Timing {
    /// The longest time for which a follower without a leader waits before it campaigns, in ms.
    pub election_timeout: u32,
    /// If it answers reads by a lease: by how many percent one clock may run faster than another.
    #[serde(default)]
    pub drift: Option<u16>,
    /// The number of election timeouts within which a majority recovers; 60 if it is not given.
    #[serde(default)]
    pub recovery: Option<u16>,
}

impl Timing {
    /// Returns the timing of a Raft without leases, by its longest election timeout in ms.
    pub fn new(election_timeout: u32) -> Timing {
        Timing { election_timeout, drift: None, recovery: None }
    }
}

/// An input of a server's host. Only a driver that [offers](Offers) it gets it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "input", rename_all = "snake_case")]
#[non_exhaustive]
pub enum HostInput {
    /// Jobs of this kind wait from now on. Until then, each job ends within the input that began it.
    Hold {
        /// One of [`Offers::jobs`].
        kind: String,
    },
    /// A job ends.
    Finish {
        /// One of [`HostOutput::jobs`].
        job: String,
    },
    /// All jobs end, and none is held any more.
    Release,
    /// The first operation of this name in the next input fails.
    Error {
        /// One of the [`HostOutput::fallible`] of that input.
        operation: String,
    },
    /// The clock moves on, and each timer fires when it is due.
    Wait {
        /// The time, in ms.
        ms: u64,
    },
}

/// What the host of a server shows after an input. Begin with the [default](HostOutput::default), and set fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct HostOutput {
    /// The jobs that may end next. The first word of each is its kind.
    #[serde(skip_serializing_if = "is_default")]
    pub jobs: Vec<String>,
    /// The operations of this input that could have failed.
    #[serde(skip_serializing_if = "is_default")]
    pub fallible: Vec<String>,
    /// The commands whose clients were told in this input that they have taken effect.
    #[serde(skip_serializing_if = "is_default")]
    pub done: Vec<String>,
    /// The commands whose clients were told that they never will.
    #[serde(skip_serializing_if = "is_default")]
    pub refused: Vec<String>,
    /// The commands whose clients were told that nothing is certain.
    #[serde(skip_serializing_if = "is_default")]
    pub unknown: Vec<String>,
    /// The time until the next timer is due, in ms.
    #[serde(skip_serializing_if = "is_default")]
    pub timer: Option<u64>,
}

impl fmt::Display for HostInput {
    /// Writes the action as tables and scripts do, without its server.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HostInput::Hold { kind } => write!(out, "holds: {kind}"),
            HostInput::Finish { job } => write!(out, "finishes: {job}"),
            HostInput::Release => out.write_str("releases its jobs"),
            HostInput::Error { operation } => write!(out, "ERROR in its next step: {operation}"),
            HostInput::Wait { ms } => write!(out, "waits {ms} ms"),
        }
    }
}
