//! What the harness records of a run; see `recorder.go`.

use itertools::Itertools as _;
use raft_driver::{Entry, Role};
use serde::Deserialize;

use crate::damage::{Damage, Failure};
use crate::script::{ScriptStep, StepKind};

/// A run that real servers have taken.
#[derive(Debug, Default)]
pub(crate) struct RunRecord {
    /// The servers before the first step.
    pub(crate) start: Vec<StepRecord>,
    /// The steps that have begun. Those of a healing follow it.
    pub(crate) steps: Vec<(ScriptStep, Option<StepRecord>)>,
    pub(crate) failure: Option<Failure>,
}

impl RunRecord {
    pub(crate) fn damage(&self) -> Option<Damage> {
        self.failure.as_ref().map(|it| it.damage).filter(|it| *it != Damage::Abandoned)
    }

    /// Returns the steps that repeat the run: a healing is one step.
    pub(crate) fn folded(&self) -> impl Iterator<Item = ScriptStep> {
        self.steps.iter().map(|(step, _)| step.clone()).take_while_inclusive(|it| !it.what.heals())
    }

    /// Leaves out the calls that fail without consequence in a healing.
    pub(crate) fn hide_idle_failures(&mut self) {
        let healing = self.steps.split_off(self.folded().count());
        let is_idle = |(step, record): &(ScriptStep, Option<StepRecord>)| {
            step.what == StepKind::Fail && record.as_ref().is_some_and(|it| it.sent.is_empty())
        };
        self.steps.extend(healing.into_iter().filter(|it| !is_idle(it)));
    }

    /// Returns the steps with those of a healing in its place.
    pub(crate) fn unfolded(&self) -> impl Iterator<Item = ScriptStep> {
        self.steps.iter().map(|(step, _)| step.clone()).filter(|it| !it.what.heals())
    }
}

/// A step, and its server afterwards. What the names in the solution do not tell is none.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct StepRecord {
    /// The solution's own names, with their values.
    pub(crate) fields: Vec<(String, String)>,
    pub(crate) term: i64,
    pub(crate) leads: bool,
    pub(crate) role: Option<Role>,
    pub(crate) voted_for: Option<i64>,
    pub(crate) commit: Option<i64>,
    pub(crate) log: Option<Vec<Entry>>,
    pub(crate) match_index: Vec<i64>,
    /// What the service has.
    pub(crate) commands: Vec<String>,
    /// The command that `Start` has accepted, and its index.
    pub(crate) started: Option<(i64, i64)>,
    pub(crate) request: Option<Message>,
    pub(crate) reply: Option<Message>,
    pub(crate) sent: Vec<Message>,
    /// The function that takes the step, with its line.
    pub(crate) place: String,
}

/// A request or a reply.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Message {
    pub(crate) to: usize,
    pub(crate) method: String,
    /// Its fields, with the solution's names.
    pub(crate) text: String,
    /// The function that has made the call, with its line.
    pub(crate) place: String,
    pub(crate) term: Option<i64>,
    /// lastLogIndex, prevLogIndex or lastIncludedIndex.
    pub(crate) index: Option<i64>,
    pub(crate) log_term: Option<i64>,
    pub(crate) commit: Option<i64>,
    /// 1 for success, and for a granted vote.
    pub(crate) success: Option<i64>,
    pub(crate) entries: Option<Vec<Entry>>,
}
