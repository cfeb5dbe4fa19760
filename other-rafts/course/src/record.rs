//! What the harness records of a run; see `recorder.go`.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use raft_driver::{Entry, Position, Role};
use serde::Deserialize;

use crate::change::{Change, one_of, unsure};
use crate::damage::{Damage, Failure};
use crate::script::{ScriptStep, StepKind};

pub(crate) type Recorded<'r> = (&'r ScriptStep, &'r StepRecord);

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
    /// The end of the snapshot. Its term is 0 if that is not known.
    pub(crate) snapshot: Position,
    /// The entries after the snapshot.
    pub(crate) log: Option<Vec<Entry>>,
    /// The solution's own field for the start of its log, such as `lastIncludedIndex`, and its value.
    pub(crate) base: Option<(String, i64)>,
    pub(crate) match_index: Vec<u64>,
    pub(crate) next_index: Vec<u64>,
    pub(crate) last_applied: Option<i64>,
    /// The statements that have changed the `term`, the `vote`, and so on.
    pub(crate) changes: BTreeMap<String, Vec<Change>>,
    /// The place that has taken the last lock for which a goroutine had to wait.
    pub(crate) contended: String,
    /// `CondInstallSnapshot` with its line, if the service has called it since its start.
    pub(crate) installer: String,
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

    pub(crate) fn last_index(&self) -> Option<u64> {
        Some(self.snapshot.index + self.log.as_ref()?.len() as u64)
    }

    /// Returns the index up to which the reply of the step acknowledges entries.
    pub(crate) fn acknowledged(&self) -> Option<u64> {
        let request = self.request.as_ref().filter(|it| !it.is_vote())?;
        self.reply.as_ref().filter(|it| it.success == Some(1))?;
        let entries = request.entries.as_ref().map_or(0, Vec::len);
        Some(u64::try_from(request.index?).ok()? + entries as u64)
    }

    /// Returns whether a follower has and commits what it acknowledges in this step, or lacks the entry at which it
    /// refuses and gives no hint.
    pub(crate) fn answers_rightly(&self) -> bool {
        let (Some(request), Some(reply), Some(last)) =
            (&self.request, &self.reply, self.last_index())
        else {
            return false;
        };
        let has_only_term_and_success = reply.text.matches(':').count() <= 2;
        let is_of_entries = !request.is_vote() && !request.is_snapshot();
        is_of_entries
            && reply.term.is_none_or(|it| it == self.term)
            && match self.acknowledged() {
                Some(index) => {
                    index <= last && self.commit >= request.commit.min(Some(index.cast_signed()))
                }
                None => {
                    self.is_refused()
                        && request.index > Some(last.cast_signed())
                        && has_only_term_and_success
                }
            }
    }

    /// Returns whether a follower refuses a request that begins within its snapshot, and names no index beyond that.
    pub(crate) fn refuses_what_it_has(&self) -> bool {
        let asked = self.request.as_ref().filter(|it| it.entries.is_some()).and_then(|it| it.index);
        let end = self.snapshot.index;
        let leads_on = |(name, it): (&str, u64)| it > end && !name.to_lowercase().contains("term");
        self.is_refused()
            && self.request.as_ref().is_some_and(|it| it.term == Some(self.term))
            && asked.is_some_and(|it| (0..end.cast_signed()).contains(&it))
            && !self.reply.iter().flat_map(Message::numbers).any(leads_on)
    }

    /// Returns whether a server refuses a vote that it has not given away, to a log that is as up-to-date as its own.
    pub(crate) fn refuses_a_due_vote(&self) -> bool {
        let (Some(request), Some(log)) = (&self.request, &self.log) else { return false };
        let last_term = log.last().map_or(self.snapshot.term, |it| it.term).cast_signed();
        let own = (Some(last_term), self.last_index().map(u64::cast_signed));
        let is_new_term = self.changes.contains_key("term") && self.sent.is_empty();
        (request.is_vote() && !request.is_pre_vote() && self.is_refused())
            && request.term == Some(self.term)
            && (is_new_term || self.voted_for.is_some_and(|it| it < 0))
            && (request.log_term, request.index) >= own
    }

    /// Returns the last statement that has changed the first of some things which the step has
    /// changed; or else the function that takes the step.
    pub(crate) fn places(&self, step: &ScriptStep, things: &[&str]) -> Vec<Change> {
        let place =
            match (step.what, self.sent.iter().find(|it| it.is_vote()).or(self.sent.first())) {
                (StepKind::Start, _) => "Start".to_owned(),
                (StepKind::Crash, _) => "what Make reads from the persister".to_owned(),
                (StepKind::Snapshot, _) => "Snapshot".to_owned(),
                (StepKind::Reply | StepKind::Fail, _) => {
                    format!("what follows the call in {}", self.place)
                }
                (StepKind::Timeout, Some(sent)) => {
                    format!("what comes before the call in {}", sent.place)
                }
                _ => self.place.clone(),
            };
        if things == ["decision"] {
            return self.decision(step).unwrap_or_else(|| Change::at(&place));
        }
        let Some((thing, all)) = things.iter().find_map(|thing| self.changes.get_key_value(*thing))
        else {
            return Change::at(&place);
        };
        // A log is cut by one statement, and filled by another.
        let first = all.first().filter(|_| thing == "log");
        let places = first.into_iter().chain(all.last()).unique().cloned().collect_vec();
        if !["role", "leads", "term"].contains(&thing.as_str()) {
            return places;
        }
        // One goroutine may count the votes, and another one take the office.
        let call = self.sent.iter().find(|it| it.is_vote() && self.leads);
        let own = call.map_or(&self.place, |it| &it.place);
        let own = Change { place: own.clone(), ..Change::default() };
        let is_apart =
            places.iter().flat_map(Change::functions).all(|it| !own.functions().contains(&it));
        let caller = Change::at(if is_apart && !own.place.is_empty() { &place } else { "" });
        // Only the goroutine of the call knows the term of its request.
        let is_late = self.request.as_ref().and_then(|it| it.term).is_some_and(|it| it < self.term);
        if is_late && !caller.is_empty() {
            [caller, unsure(places)].concat()
        } else {
            one_of([places, caller].concat())
        }
    }

    /// Returns the last decision about logs that the handler of a request has left to another function, or else the
    /// refusal in another function.
    fn decision(&self, step: &ScriptStep) -> Option<Vec<Change>> {
        let all = |thing| self.changes.get(thing).into_iter().flatten();
        let is_asked = |it: &&Change| it.functions()[1..].contains(&step.method.as_str());
        let is_apart = |it: &&Change| it.function() != step.method;
        let refusal = all("refusal").find(is_apart).filter(|_| self.is_refused());
        let last = all("decision").rfind(is_asked).or(refusal)?;
        (step.what == StepKind::Request).then(|| vec![last.clone()])
    }
}

/// A request or a reply.
#[derive(Clone, Debug, Default, Deserialize)]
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
    /// The index at which a follower wants its leader to go on.
    pub(crate) hint: Option<i64>,
    /// 1 for success, and for a granted vote.
    pub(crate) success: Option<i64>,
    pub(crate) entries: Option<Vec<Entry>>,
    /// Whether it has a field for the data of a snapshot, and that is empty.
    pub(crate) lacks_data: bool,
}

impl Message {
    pub(crate) fn is_vote(&self) -> bool {
        self.method.to_lowercase().contains("vote")
    }

    pub(crate) fn is_pre_vote(&self) -> bool {
        let words = format!("{} {}", self.method, self.text).to_lowercase().replace('_', "");
        words.contains("prevote") && !words.contains("prevote:false")
    }

    /// Returns the fields that are natural numbers, with the solution's names.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = (&str, u64)> {
        let fields = self.text.trim_matches(['{', '}']).split(' ');
        fields
            .filter_map(|it| it.split_once(':'))
            .filter_map(|(name, it)| Some((name, it.parse().ok()?)))
    }

    pub(crate) fn is_snapshot(&self) -> bool {
        self.method.to_lowercase().contains("snap")
    }
}
