//! A run as a list of steps; `go/kv/steps.go` takes them.
//!
//! Its network loses and delays messages as labrpc does, but it can delay the request of a clerk for longer.

use std::fmt::Write as _;

use serde::Serialize;

use crate::shared::damage::name;

/// The value of `maxraftstate` in the course's tests of snapshots.
pub(super) const MAX_RAFT_STATE: i32 = 1000;

/// The value of `maxraftstate` that asks for no snapshots.
pub(super) const NO_SNAPSHOTS: i32 = -1;

/// A key that no run creates. So a late copy of a request cannot find its version there.
pub(super) const MISSING_KEY: &str = "missing";

/// A run. After its last step the network heals, and all calls have to end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Script {
    pub(super) servers: usize,
    /// It decides the timeouts, the ids of the clerks, and how long messages take.
    pub(super) seed: u64,
    pub(super) maxraftstate: i32,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Step {
    #[serde(rename = "do")]
    pub(super) action: Action,
    at: Option<Role>,
    clerk: u8,
    op: Option<Op>,
    pub(super) n: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Action {
    /// A clerk makes a call, and the run waits for its answer.
    Call,
    /// A clerk makes a call, and the run goes on at once.
    Begin,
    /// A call goes to one server, and stays with it.
    Send,
    /// Like `Send`, but the first request fails while its handler runs.
    Break,
    /// A call goes to one server. Its reply is lost, and the clerk reaches nobody until it is released.
    LoseReply,
    DelayReply,
    DelayRequest,
    /// The clerks reach all servers again.
    Release,
    Cut,
    /// A server's requests arrive, but nothing reaches it.
    Deafen,
    Lossy,
    /// The servers reach each other again.
    Heal,
    /// Like `Heal`, with the delayed requests arriving just before the leader's next message.
    Rejoin,
    Elect,
    Crash,
    /// Calls to another key fill the log until the servers take snapshots.
    Snapshot,
    /// So many calls to another key, after which the log has to be short.
    Grow,
    /// So many milliseconds pass.
    Pause,
    /// `Heal` and `Release`, after which all calls have to end.
    Finish,
}

/// A server, whoever wins the elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Role {
    Leader,
    /// The next connected server after the leader.
    Follower,
    /// The last one that was cut off or made deaf.
    Apart,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Op {
    Get,
    Put,
    Append,
    /// A Put with a version that is outdated.
    StalePut,
    /// A Get of [`MISSING_KEY`].
    GetMissing,
    /// A Put with version 1 to that key.
    PutMissing,
}

impl Action {
    pub(super) const fn step(self) -> Step {
        Step { action: self, at: None, clerk: 0, op: None, n: 0 }
    }

    pub(super) const fn at(self, role: Role) -> Step {
        self.step().at(role)
    }

    pub(super) const fn by(self, clerk: u8, op: Op) -> Step {
        Step { clerk, op: Some(op), ..self.step() }
    }

    pub(super) const fn of(self, n: u32) -> Step {
        Step { n, ..self.step() }
    }
}

impl Step {
    pub(super) const fn at(self, role: Role) -> Step {
        Step { at: Some(role), ..self }
    }

    fn literal(self) -> String {
        let mut text = format!("Do: {:?}", name(self.action));
        if let Some(op) = self.op {
            let _ = write!(text, ", Clerk: {}, Op: {:?}", self.clerk, name(op));
        }
        if let Some(role) = self.at {
            let _ = write!(text, ", At: {:?}", name(role));
        }
        if self.n > 0 {
            let _ = write!(text, ", N: {}", self.n);
        }
        format!("\t\t{{{text}}},\n")
    }
}

impl Script {
    /// Returns a run of three servers, which take snapshots only if a step needs them.
    pub(super) fn new(seed: u64, steps: Vec<Step>) -> Script {
        let fills = steps.iter().any(|it| matches!(it.action, Action::Snapshot | Action::Grow));
        let maxraftstate = if fills { MAX_RAFT_STATE } else { NO_SNAPSHOTS };
        Script { servers: 3, seed, maxraftstate, steps }
    }

    /// Returns the script as an expression of Go, in the body of a function.
    pub(super) fn literal(&self) -> String {
        let Script { servers, seed, maxraftstate, steps } = self;
        let steps: String = steps.iter().map(|it| it.literal()).collect();
        format!(
            "Script{{Servers: {servers}, Seed: {seed}, MaxRaftState: {maxraftstate}, Steps: []Step{{\n{steps}\t}}}}"
        )
    }
}
