//! A run as a list of steps, which `go/kv/steps.go` executes.
//!
//! The simulated network loses and delays messages as labrpc does, but it can delay a clerk's request for longer.

use std::fmt::Write as _;

use serde::Serialize;

use crate::shared::damage::name;

/// The value of `maxraftstate` in the course's tests of snapshots.
pub(super) const MAX_RAFT_STATE: i32 = 1000;

/// The value of `maxraftstate` that asks for no snapshots.
pub(super) const NO_SNAPSHOTS: i32 = -1;

/// A key that no run creates, so a delayed duplicate of a request can never match its version.
pub(super) const MISSING_KEY: &str = "missing";

/// A run. After its last step the network heals, and all calls have to end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Script {
    pub(super) servers: usize,
    /// The seed determines the timeouts, the clerks' ids, and the message delays.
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
    /// A clerk starts a call, and the run continues without waiting.
    Begin,
    /// A clerk starts a call that can reach only one server.
    Send,
    /// Like `Send`, but the first request fails while its handler runs.
    Break,
    /// A call goes to one server. The reply is lost, and the clerk can reach no server until `Release`.
    LoseReply,
    DelayReply,
    DelayRequest,
    /// The clerks reach all servers again.
    Release,
    Cut,
    /// A server's requests are delivered, but the server receives nothing.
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
    /// `n` calls to another key, after which the log must have been trimmed.
    Grow,
    /// `n` milliseconds pass.
    Pause,
    /// `Heal` and `Release`, after which all calls have to end.
    Finish,
}

/// Selects a server by its role, so that a script does not depend on who wins the elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Role {
    Leader,
    /// The next connected server after the leader.
    Follower,
    /// The server that was most recently the target of `Cut` or `Deafen`.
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
    /// A Put with version 1 to [`MISSING_KEY`].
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

    /// Returns the script as a Go expression, indented for a function body.
    pub(super) fn literal(&self) -> String {
        let Script { servers, seed, maxraftstate, steps } = self;
        let steps: String = steps.iter().map(|it| it.literal()).collect();
        format!(
            "Script{{Servers: {servers}, Seed: {seed}, MaxRaftState: {maxraftstate}, Steps: []Step{{\n{steps}\t}}}}"
        )
    }
}
