//! What the harness records of a run; see `recorder.go`.

use std::collections::{BTreeMap, VecDeque};

use itertools::Itertools as _;
use raft_driver::{Entry, Position, Role};
use serde::Deserialize;

use crate::run::change::{Change, one_of, unsure};
use crate::run::script::{ScriptStep, StepKind};
use crate::shared::damage::{Damage, Failure};

pub(crate) type Recorded<'r> = (&'r ScriptStep, &'r StepRecord);

/// A run that real servers have taken.
#[derive(Debug, Default)]
#[cfg_attr(test, derive(Deserialize, serde::Serialize), serde(default))]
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

    /// Returns the steps that have ended, with their records.
    pub(crate) fn recorded(&self) -> impl DoubleEndedIterator<Item = Recorded<'_>> + Clone {
        self.steps.iter().filter_map(|(step, record)| Some((step, record.as_ref()?)))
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

    pub(crate) fn has_messages(&self) -> bool {
        self.recorded().any(|it| !it.1.sent.is_empty())
    }

    /// Returns whether a server is affected by a lost, delayed or reordered message: its call fails, or it gets a later
    /// message or a timeout first. A message to a server that takes no further step affects nobody.
    pub(crate) fn has_network_fault(&self) -> bool {
        // For each server, the steps that have sent the messages which are on their way to it.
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

    /// Returns the steps with those of a healing in its place.
    pub(crate) fn unfolded(&self) -> impl Iterator<Item = ScriptStep> {
        self.steps.iter().map(|(step, _)| step.clone()).filter(|it| !it.what.heals())
    }
}

/// What a statement can change, by the paper's name.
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

/// A step, and its server afterwards. What the names in the solution do not tell is none.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(serde::Serialize))]
#[serde(default)]
pub(crate) struct StepRecord {
    /// The solution's own names, with their values.
    pub(crate) fields: Vec<(String, String)>,
    pub(crate) term: i64,
    pub(crate) leads: bool,
    pub(crate) role: Option<Role>,
    pub(crate) voted_for: Option<i64>,
    pub(crate) commit: Option<i64>,
    /// The end of the snapshot. Its term is 0 if that is not known.
    pub(crate) snapshot: Position,
    /// The entries after the snapshot.
    pub(crate) log: Option<Vec<Entry>>,
    pub(crate) match_index: Vec<u64>,
    pub(crate) last_applied: Option<i64>,
    /// The statements that have changed each field, in their order.
    pub(crate) changes: BTreeMap<Field, Vec<Change>>,
    /// The place that has taken the last lock for which a goroutine had to wait.
    pub(crate) contended: String,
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

impl StepRecord {
    pub(crate) fn is_refused(&self) -> bool {
        self.reply.as_ref().is_some_and(|it| it.success == Some(0))
    }

    pub(crate) fn writes(&self, field: Field) -> &[Change] {
        self.changes.get(&field).map_or(&[], Vec::as_slice)
    }

    /// Returns the statement that has last written the first of some fields which the step has changed; or else the
    /// function that takes the step.
    pub(crate) fn places(&self, step: &ScriptStep, fields: &[Field]) -> Vec<Change> {
        let Some((field, all)) = fields.iter().find_map(|it| self.changes.get_key_value(it)) else {
            return self.taker(step);
        };
        // A log is cut by one statement, and filled by another.
        let first = all.first().filter(|_| *field == Field::Log);
        let mut places = first.into_iter().chain(all.last()).unique().cloned().collect_vec();
        // The goroutine that takes a reply may leave the change to another one. Either may have decided it.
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

impl Message {
    pub(crate) fn is_vote(&self) -> bool {
        self.method.to_lowercase().contains("vote")
    }

    pub(crate) fn is_pre_vote(&self) -> bool {
        let words = format!("{} {}", self.method, self.text).to_lowercase().replace('_', "");
        words.contains("prevote") && !words.contains("prevote:false")
    }

    /// The sender of a wrong message may only pass on what another function has left behind.
    pub(crate) fn sender(&self) -> Vec<Change> {
        unsure(Change::part_of("the code before the RPC in ", &self.place))
    }

    pub(crate) fn is_snapshot(&self) -> bool {
        self.method.to_lowercase().contains("snap")
    }
}
