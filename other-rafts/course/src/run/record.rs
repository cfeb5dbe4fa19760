//! What the harness records of a run; see `recorder.go`.

use std::collections::{BTreeMap, VecDeque};

use itertools::Itertools as _;
use raft_driver::{Entry, Position, Role};
use serde::Deserialize;

use crate::run::change::{Change, one_of, unsure};
use crate::run::script::{ScriptStep, StepKind};
use crate::shared::damage::{Damage, Failure};

pub(crate) type Recorded<'r> = (&'r ScriptStep, &'r StepRecord);

/// The recording of a run on the solution's servers.
#[derive(Debug, Default)]
#[cfg_attr(test, derive(Deserialize, serde::Serialize), serde(default))]
pub(crate) struct RunRecord {
    /// The servers before the first step.
    pub(crate) start: Vec<StepRecord>,
    /// The steps that began, each with its record if it completed. A healing step is followed by the steps of the
    /// recovery.
    pub(crate) steps: Vec<(ScriptStep, Option<StepRecord>)>,
    pub(crate) failure: Option<Failure>,
}

impl RunRecord {
    pub(crate) fn damage(&self) -> Option<Damage> {
        self.failure.as_ref().map(|it| it.damage).filter(|it| *it != Damage::Abandoned)
    }

    /// Returns the steps that have ended, with their records.
    pub(crate) fn recorded(&self) -> impl DoubleEndedIterator<Item = Recorded<'_>> + Clone {
        self.steps.iter().filter_map(|(step, record)| Some((step, record.as_ref()?)))
    }

    /// Returns the steps that are needed to replay the run. The healing step stands for the whole recovery after it.
    pub(crate) fn folded(&self) -> impl Iterator<Item = ScriptStep> {
        self.steps.iter().map(|(step, _)| step.clone()).take_while_inclusive(|it| !it.what.heals())
    }

    /// Removes the failed RPCs during recovery after which the caller sent nothing.
    pub(crate) fn hide_idle_failures(&mut self) {
        let healing = self.steps.split_off(self.folded().count());
        let is_idle = |(step, record): &(ScriptStep, Option<StepRecord>)| {
            step.what == StepKind::Fail && record.as_ref().is_some_and(|it| it.sent.is_empty())
        };
        self.steps.extend(healing.into_iter().filter(|it| !is_idle(it)));
    }

    pub(crate) fn has_messages(&self) -> bool {
        self.recorded().any(|it| !it.1.sent.is_empty())
    }

    /// Returns whether a lost, delayed or reordered message affects a server: its RPC fails, or a later message or a
    /// timeout reaches it first. A pending message to a server that takes no further step does not count.
    pub(crate) fn has_network_fault(&self) -> bool {
        // For each server, the steps that sent the messages that are in flight to it.
        let mut inboxes = BTreeMap::<usize, VecDeque<&ScriptStep>>::new();
        for (step, record) in &self.steps {
            let inbox = inboxes.entry(step.server).or_default();
            let is_affected = match step.what {
                StepKind::Fail => true,
                StepKind::Timeout | StepKind::Heartbeat => !inbox.is_empty(),
                StepKind::Request | StepKind::Reply => {
                    inbox.pop_front().is_some_and(|oldest| !step.receives_from(oldest))
                }
                _ => false,
            };
            if is_affected {
                return true;
            }
            let requests = record.iter().flat_map(|it| &it.sent).map(|it| it.to);
            for to in requests.chain((step.what == StepKind::Request).then_some(step.peer)) {
                inboxes.entry(to).or_default().push_back(step);
            }
        }
        false
    }

    /// Returns the steps, with the healing step replaced by the individual steps of the recovery.
    pub(crate) fn unfolded(&self) -> impl Iterator<Item = ScriptStep> {
        self.steps.iter().map(|(step, _)| step.clone()).filter(|it| !it.what.heals())
    }
}

/// A part of a server's state that a statement can change, named as in the paper.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[cfg_attr(test, derive(serde::Serialize))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Field {
    Term,
    Vote,
    Role,
    /// A flag such as `isLeader`, in place of a role.
    Leads,
    Log,
    Commit,
    Match,
    Applied,
    ApplyCh,
}

/// The record of a step: its messages, and the resulting state of its server. A value is `None` if the harness did not
/// recognize it among the solution's field names.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(serde::Serialize))]
#[serde(default)]
pub(crate) struct StepRecord {
    /// The fields under the solution's own names, with their values.
    pub(crate) fields: Vec<(String, String)>,
    pub(crate) term: i64,
    pub(crate) leads: bool,
    pub(crate) role: Option<Role>,
    pub(crate) voted_for: Option<i64>,
    pub(crate) commit: Option<i64>,
    /// The last entry that the snapshot covers. The term is 0 if it is unknown.
    pub(crate) snapshot: Position,
    /// The entries after the snapshot.
    pub(crate) log: Option<Vec<Entry>>,
    pub(crate) match_index: Vec<u64>,
    pub(crate) last_applied: Option<i64>,
    /// The statements that changed each field, in execution order.
    pub(crate) changes: BTreeMap<Field, Vec<Change>>,
    /// Where the most recently contended lock was acquired.
    pub(crate) contended: String,
    /// The commands that the service has applied.
    pub(crate) commands: Vec<String>,
    /// The command that `Start` has accepted, and its index.
    pub(crate) started: Option<(i64, i64)>,
    pub(crate) request: Option<Message>,
    pub(crate) reply: Option<Message>,
    pub(crate) sent: Vec<Message>,
    /// The function that executed the step, with its line number.
    pub(crate) place: String,
}

impl StepRecord {
    pub(crate) fn is_refused(&self) -> bool {
        self.reply.as_ref().is_some_and(|it| it.success == Some(0))
    }

    pub(crate) fn writes(&self, field: Field) -> &[Change] {
        self.changes.get(&field).map_or(&[], Vec::as_slice)
    }

    /// Returns the locations to blame: the last statement that wrote the first changed field among `fields`. If none of
    /// them changed, returns the function that executed the step.
    pub(crate) fn places(&self, step: &ScriptStep, fields: &[Field]) -> Vec<Change> {
        let Some((field, all)) = fields.iter().find_map(|it| self.changes.get_key_value(it)) else {
            return self.taker(step);
        };
        // For the log, include the first write too: one statement truncates it, and another appends to it.
        let first = all.first().filter(|_| *field == Field::Log);
        let mut places = first.into_iter().chain(all.last()).unique().cloned().collect_vec();
        // The goroutine that receives a reply may delegate the change to another goroutine. The bug may be in either.
        if step.what == StepKind::Reply {
            let takers = self.taker(step).into_iter().filter(|taker| {
                let writers = || places.iter().flat_map(Change::functions);
                writers().all(|it| !taker.functions().contains(&it))
            });
            let takers = takers.collect_vec();
            if !takers.is_empty() {
                places = one_of([places, takers].concat());
            }
        }
        places
    }

    fn taker(&self, step: &ScriptStep) -> Vec<Change> {
        match (step.what, self.sent.iter().find(|it| it.is_vote()).or(self.sent.first())) {
            (StepKind::Start, _) => Change::at("Start"),
            (StepKind::Crash, _) => {
                Change::part_of("the code that reads from the persister in ", "Make")
            }
            (StepKind::Snapshot, _) => Change::at("Snapshot"),
            (StepKind::Reply | StepKind::Fail, _) => {
                Change::part_of("the code after the RPC in ", &self.place)
            }
            (StepKind::Timeout, Some(sent)) => sent.sender(),
            _ => Change::at(&self.place),
        }
    }
}

/// A request or a reply.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(serde::Serialize))]
#[serde(default)]
pub(crate) struct Message {
    pub(crate) to: usize,
    pub(crate) method: String,
    /// The message's fields as text, with the solution's own names.
    pub(crate) text: String,
    /// The function that sent the RPC, with its line number.
    pub(crate) place: String,
    pub(crate) term: Option<i64>,
    /// lastLogIndex, prevLogIndex or lastIncludedIndex.
    pub(crate) index: Option<i64>,
    pub(crate) log_term: Option<i64>,
    pub(crate) commit: Option<i64>,
    /// The reply's success or vote-granted flag: 1 for true, 0 for false.
    pub(crate) success: Option<i64>,
    pub(crate) entries: Option<Vec<Entry>>,
}

impl Message {
    pub(crate) fn is_vote(&self) -> bool {
        self.method.to_lowercase().contains("vote")
    }

    pub(crate) fn is_pre_vote(&self) -> bool {
        let words = format!("{} {}", self.method, self.text).to_lowercase().replace('_', "");
        words.contains("prevote") && !words.contains("prevote:false")
    }

    /// Returns the location that sent this message, marked as possibly correct: it may only pass on wrong state that
    /// another function wrote.
    pub(crate) fn sender(&self) -> Vec<Change> {
        unsure(Change::part_of("the code before the RPC in ", &self.place))
    }

    pub(crate) fn is_snapshot(&self) -> bool {
        self.method.to_lowercase().contains("snap")
    }
}
