//! A run under labrpc's rules, in the form that `cluster.go` executes. Servers are numbered from 0, as in the lab.

use serde::{Deserialize, Serialize};

use crate::shared::stage::Stage;

/// What happens at a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum StepKind {
    Timeout,
    Heartbeat,
    Start,
    Request,
    Reply,
    Fail,
    Crash,
    Snapshot,
    SnapshotNext,
    Pause,
    Resume,
    /// The network heals, and a leader has to be elected.
    Elect,
    /// Like `Elect`, but the step's server stays partitioned.
    ElectWithout,
    /// The network heals, and a new command has to be applied.
    Agree,
    AgreeWithout,
}

impl StepKind {
    pub(crate) fn heals(self) -> bool {
        matches!(
            self,
            StepKind::Elect | StepKind::ElectWithout | StepKind::Agree | StepKind::AgreeWithout
        )
    }
}

/// A step of a script. The last four fields identify its RPC, if it has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ScriptStep {
    /// The step's number. Numbers increase within a script, but may have gaps.
    pub(crate) n: usize,
    pub(crate) server: usize,
    #[serde(rename = "do")]
    pub(crate) what: StepKind,
    pub(crate) peer: usize,
    pub(crate) method: String,
    pub(crate) sent_at: usize,
    pub(crate) nth: usize,
}

impl ScriptStep {
    pub(crate) fn local(n: usize, server: usize, what: StepKind) -> ScriptStep {
        ScriptStep { n, server, what, peer: 0, method: String::new(), sent_at: 0, nth: 0 }
    }

    /// Returns whether `earlier` sent the message that this step delivers.
    pub(crate) fn receives_from(&self, earlier: &ScriptStep) -> bool {
        match self.what {
            StepKind::Request => earlier.n == self.sent_at,
            StepKind::Reply => {
                (earlier.what, earlier.server, earlier.sent_at)
                    == (StepKind::Request, self.peer, self.sent_at)
            }
            _ => false,
        }
    }
}

/// A whole run, beginning with the initial start of the servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Script {
    pub(crate) servers: usize,
    /// The seed determines the solution's random timeouts, and the harness's random steps.
    pub(crate) seed: u64,
    pub(crate) steps: Vec<ScriptStep>,
}

impl Script {
    pub(crate) fn empty(servers: usize, seed: u64) -> Script {
        Script { servers, seed, steps: Vec::new() }
    }

    pub(crate) fn with(&self, steps: impl IntoIterator<Item = ScriptStep>) -> Script {
        Script { steps: steps.into_iter().collect(), ..*self }
    }

    /// Returns the same run with its steps numbered consecutively from 1.
    pub(crate) fn renumbered(&self) -> Script {
        let number = |old| self.steps.partition_point(|step| step.n <= old);
        let renumber = |it: &ScriptStep| ScriptStep {
            n: number(it.n),
            sent_at: number(it.sent_at),
            ..it.clone()
        };
        self.with(self.steps.iter().map(renumber))
    }

    /// Returns the earliest stage of the lab that includes every kind of step in the script.
    pub(crate) fn stage(&self) -> Stage {
        let stage = |step: &ScriptStep| match step.what {
            StepKind::Snapshot | StepKind::SnapshotNext => Stage::Snapshots,
            StepKind::Crash => Stage::Crashes,
            StepKind::Start | StepKind::Agree | StepKind::AgreeWithout => Stage::Replication,
            _ => Stage::Elections,
        };
        self.steps.iter().map(stage).max().unwrap_or(Stage::Elections)
    }

    /// Returns the first request that is in flight for a whole timer period, or while its receiver restarts. labrpc
    /// cannot produce that: it delays replies for seconds, but requests for at most 27 ms.
    pub(crate) fn late_request(&self) -> Option<&ScriptStep> {
        self.steps.iter().filter(|it| it.what == StepKind::Request).find(|request| {
            let meanwhile =
                || self.steps.iter().filter(|it| request.sent_at < it.n && it.n < request.n);
            let is_slow = |it: &ScriptStep| match it.what {
                StepKind::Timeout | StepKind::Heartbeat => it.server == request.peer,
                StepKind::Crash => it.server == request.server,
                _ => false,
            };
            let timeouts = |server| {
                meanwhile().filter(|it| (it.server, it.what) == (server, StepKind::Timeout)).count()
            };
            meanwhile().any(is_slow) || (0..self.servers).any(|server| timeouts(server) > 1)
        })
    }
}
