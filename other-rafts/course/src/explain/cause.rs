//! Finds the first step of a run that violates an obligation, and the Go statement that made the offending change.
//!
//! A violated obligation explains a failure, but is not reported as a violation by itself. Deviations from the paper
//! that a safe solution may make are tolerated. Each additional check in this file has a comment on why it is valid for
//! any solution.

#[cfg(test)]
mod tests;

use std::fmt;

use itertools::Itertools as _;
use raft_core::{Entry, Index, Membership, Payload};
use raft_view::obligations::whole_log::up_to;
use raft_view::obligations::{Body, Clause, Obligation as O, Outgoing, ServerStep};
use raft_view::{Progress, Role};
use serde::Serialize;

use crate::explain::observer::{Observed, Observer, Server, can_observe, id, natural};
use crate::run::change::{Change, one_of, sentences, unsure};
use crate::run::record::{Field, Message, RunRecord, StepRecord};
use crate::run::script::{ScriptStep, StepKind};
use crate::shared::damage::Damage;

/// The maximum number of steps that are checked after the network heals.
const MAX_HEALING: usize = 60;

/// A rule of the Raft paper's Figure 2, as it is named in the JSON report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Rule {
    TermOnlyRises,
    HigherTerm,
    OneVote,
    KeepVote,
    Majority,
    UpToDate,
    LastLog,
    OnlyLeaders,
    Conflict,
    CommitMajority,
    CommitOwnTerm,
    MatchIndex,
    SendFromLog,
    PrevLog,
    FollowerCommit,
    PersistTerm,
    PersistVote,
    PersistLog,
    Apply,
}

/// The obligations that can be checked on a recorded run, each with its rule and the fields that it concerns. Only the
/// first four can explain two leaders in one term.
const JUDGED: [(O, Rule, &[Field]); 12] = [
    (O::TermNeverFalls, Rule::TermOnlyRises, &[Field::Term]),
    (O::OneVotePerTerm, Rule::OneVote, &[Field::Vote]),
    (O::MajorityElects, Rule::Majority, &[Field::Role, Field::Leads, Field::Term]),
    (O::VoteNeedsUpToDateLog, Rule::UpToDate, &[Field::Vote]),
    (O::CandidateShowsItsLog, Rule::LastLog, &[Field::Log]),
    (O::LeaderOnlyAppends, Rule::OnlyLeaders, &[Field::Log]),
    (O::FollowerKeepsWhatAgrees, Rule::Conflict, &[Field::Log]),
    (O::MajorityCommits, Rule::CommitMajority, &[Field::Commit]),
    (O::CommitInOwnTerm, Rule::CommitOwnTerm, &[Field::Commit]),
    (O::LeaderSendsItsLog, Rule::SendFromLog, &[]),
    (O::AcknowledgementIsTrue, Rule::PrevLog, &[]),
    (O::FollowerLearnsCommit, Rule::FollowerCommit, &[Field::Commit]),
];

/// The fields to blame for a wrong match index. If the step did not write the index, a new leader failed to reset it,
/// so the change of role is blamed.
const OF_A_MATCH: &[Field] = &[Field::Match, Field::Role, Field::Leads];

/// A step that violates an obligation.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Cause {
    /// The number of the step, counted from 1.
    pub(crate) step: usize,
    obligation: &'static str,
    rule: Rule,
    /// A description of the server's wrong action.
    text: String,
    /// The first source location in `places`, as text for the JSON report.
    place: String,
    #[serde(skip)]
    sentence: String,
    #[serde(skip)]
    pub(crate) places: Vec<Change>,
    /// Whether this violation causes a failure only in combination with another bug.
    #[serde(skip)]
    pub(crate) is_harmless: bool,
}

impl Cause {
    /// Describes the violation for the case that no run led from it to an observable failure.
    pub(crate) fn without_damage(&self) -> String {
        let Cause { obligation, text, places, .. } = self;
        let places = sentences(places).iter().map(|it| format!("\n{it}")).join("");
        format!(
            "A run violates the obligation {obligation}, but no resulting failure was found. {text}.{places}"
        )
    }

    fn with_places(self, places: Vec<Change>) -> Cause {
        let place = places.first().map_or_default(|it| format!("{}{}", it.part, it.place));
        Cause { place, places, ..self }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Cause { step, obligation, text, sentence, .. } = self;
        write!(
            out,
            "Step {step} (>) is the first that violates an obligation. {text}.\n{obligation}: {sentence}"
        )
    }
}

/// Returns the violated obligations, up to and including the first that is not harmless. Only state whose field names
/// the harness recognizes can be checked.
pub(crate) fn causes(played: &RunRecord, damage: Damage) -> Vec<Cause> {
    let mut causes: Vec<Cause> = Vec::new();
    // The obligations cannot explain deadlocks or busy loops.
    if matches!(damage, Damage::Deadlock | Damage::BusyLoop) || !can_observe(played) {
        return causes;
    }
    let initial_members = &Membership::of_voters((0..played.start.len()).map(id).collect());
    let (mut observer, mut past) = (Observer::new(&played.start), Vec::new());
    for (number, (step, record)) in (1..=played.folded().count() + MAX_HEALING).zip(&played.steps) {
        let Some(record) = record.as_ref().filter(|_| step.server < observer.servers.len()) else {
            continue;
        };
        let (committed, seen) = (observer.committed.clone(), observer.observe(step, record));
        let sees_logs = !observer.is_blind && damage != Damage::TwoLeaders;
        let now = Judged {
            played,
            number,
            step,
            record,
            seen,
            initial_members,
            committed,
            sees_logs,
            damage,
        };
        let cause = match step.what {
            StepKind::Crash => now.lost(&past),
            _ => now.cause(&past),
        };
        causes.extend(cause.or_else(|| now.applies_too_much()));
        if causes.last().is_some_and(|it| !it.is_harmless) {
            break;
        }
        past.push(now);
    }
    causes
}

struct Judged<'j> {
    played: &'j RunRecord,
    number: usize,
    step: &'j ScriptStep,
    record: &'j StepRecord,
    seen: Observed,
    initial_members: &'j Membership,
    /// The entries that were committed before the step.
    committed: Vec<Entry>,
    sees_logs: bool,
    damage: Damage,
}

impl Judged<'_> {
    /// Returns the name of the server that takes the step.
    fn name(&self) -> String {
        format!("S{}", self.step.server)
    }

    fn at(&self, obligation: O, rule: Rule, text: String, places: Vec<Change>) -> Cause {
        let cause = Cause {
            step: self.number,
            obligation: obligation.name(),
            rule,
            text,
            place: String::new(),
            sentence: raft_hunt::Check::from(obligation).sentence(),
            places: Vec::new(),
            is_harmless: false,
        };
        cause.with_places(places)
    }

    /// Returns the earlier steps of the same server.
    fn own<'p>(
        &self,
        past: &'p [Judged<'p>],
    ) -> impl DoubleEndedIterator<Item = &'p Judged<'p>> + Clone + use<'p> {
        let server = self.step.server;
        past.iter().filter(move |it| it.step.server == server)
    }

    /// Returns whether a second vote can explain the failure. It can lead to two leaders, and from there to different
    /// commands at one index.
    fn minds_votes(&self) -> bool {
        matches!(self.damage, Damage::TwoLeaders | Damage::DifferentCommands)
    }

    fn places(&self, fields: &[Field]) -> Vec<Change> {
        self.record.places(self.step, fields)
    }

    fn cause(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let vote = self.seen.answer.clone().filter(|it| matches!(it.body, Body::Vote(_)));
        let request = |(request, message): &(Outgoing<'_>, Message)| {
            // A request that is never delivered cannot have caused the failure.
            let arrives = self.played.steps.iter().any(|(it, _)| {
                (it.what, it.server, it.sent_at) == (StepKind::Request, message.to, self.step.n)
            });
            let cause = self.broken(std::slice::from_ref(request));
            let cause = cause.filter(|_| arrives || self.played.failure.is_none())?;
            Some(cause.with_places(message.sender()))
        };
        (self.stays_behind())
            .or_else(|| self.second_vote(past))
            .or_else(|| Some(self.behind_commit(self.broken(vote.as_slice())?, past)))
            .or_else(|| self.false_acknowledgement(past))
            .or_else(|| self.late_reply(past))
            .or_else(|| self.seen.requests.iter().find_map(request))
    }

    /// Checks the step against the obligations, assuming that it sent the messages in `sends`.
    fn broken(&self, sends: &[Outgoing<'_>]) -> Option<Cause> {
        let (before, after) = self.forgiven();
        let disk = [before.stored()];
        let mut step = ServerStep::new(self.initial_members, &before, &after);
        (step.cause, step.disk, step.sends) = (self.seen.cause.clone(), &disk, sends);
        JUDGED.iter().enumerate().find_map(|(place, &(obligation, rule, fields))| {
            let is_apart = obligation == O::OneVotePerTerm && !self.minds_votes();
            let is_apart = is_apart || (obligation == O::CommitInOwnTerm && self.all_have_commit());
            let clause = step.judge(obligation).err().filter(|it| {
                !is_apart && (self.sees_logs || place < 4 || *it == Clause::SendsWithoutLeading)
            })?;
            let is_match = clause == Clause::OverstatesMatch;
            let (rule, fields) =
                if is_match { (Rule::MatchIndex, OF_A_MATCH) } else { (rule, fields) };
            let asked = self.record.request.as_ref().and_then(|it| it.term);
            let late = asked.filter(|it| {
                self.step.what == StepKind::Reply && natural(Some(*it)) < before.view.term.0
            });
            let detail = match obligation {
                O::LeaderOnlyAppends | O::FollowerKeepsWhatAgrees => {
                    format!(
                        ". Its log changes from {} to {}",
                        show(before.log()),
                        show(after.log())
                    )
                }
                _ => late
                    .map_or_default(|term| format!(". The reply is to a request of term {term}")),
            };
            let is_harmless = clause == Clause::MixesLogs && self.keeps_stale_entries();
            // Blame the first write of the vote: a timer may have cleared it before a correct handler voted again.
            let votes =
                self.record.changes.get(&Field::Vote).filter(|_| obligation == O::OneVotePerTerm);
            let places = votes.map_or_else(|| self.places(fields), |it| it[..1].to_vec());
            let text = clause.about(&self.name()) + &detail;
            Some(Cause { is_harmless, ..self.at(obligation, rule, text, places) })
        })
    }

    /// Traces a wrong commit back to a false acknowledgement, or to an overstated match index at an entry of an earlier
    /// term. Both are tolerated until a commit depends on them.
    fn behind_commit(&self, cause: Cause, past: &[Judged<'_>]) -> Cause {
        if cause.rule == Rule::FollowerCommit {
            let deeper =
                self.broken(self.seen.answer.as_slice()).filter(|it| it.rule == Rule::PrevLog);
            return deeper.unwrap_or(cause);
        }
        let overstates = |it: &&Judged<'_>| {
            let view = &it.seen.after.view;
            let is_false = |(peer, shown): (usize, &u64)| {
                let known = view.progress(id(peer)).map_or(0, |it| it.match_index.0);
                peer != it.step.server
                    && (known + 1..=*shown).contains(&natural(self.record.commit))
            };
            it.seen.after.view.leads() == self.seen.after.view.leads()
                && it.record.match_index.iter().enumerate().any(is_false)
        };
        let is_of_leader = matches!(cause.rule, Rule::CommitMajority | Rule::CommitOwnTerm);
        match self.own(past).find(overstates).filter(|_| is_of_leader) {
            Some(first) => {
                let places = [first.places(OF_A_MATCH), unsure(cause.places.clone())].concat();
                cause.with_places(places)
            }
            None => cause,
        }
    }

    /// Returns whether every server has the last committed entry. Committing it is then safe even if it is from an
    /// earlier term (section 5.4.2 of the paper).
    fn all_have_commit(&self) -> bool {
        let view = &self.seen.after.view;
        let have = view.followers.iter().filter(|it| it.match_index >= view.commit);
        have.count() + 1 == self.played.start.len()
    }

    /// Returns whether the server installed a correct snapshot but kept its old entries after it. Those stale entries
    /// can never be committed.
    fn keeps_stale_entries(&self) -> bool {
        let replaced = up_to(self.seen.after.log(), self.seen.after.snapshot);
        let kept = &self.seen.after.log()[replaced.len()..];
        self.committed.starts_with(replaced)
            && !kept.is_empty()
            && self.seen.before.log().get(replaced.len()..) == Some(kept)
    }

    /// Returns the server's state before and after the step, adjusted to hide deviations that the obligations forbid
    /// but that are harmless.
    fn forgiven(&self) -> (Server, Server) {
        let (mut before, mut after) = (self.seen.before.clone(), self.seen.after.clone());
        let is_true = self.committed.starts_with(after.committed())
            && after.committed().len() as u64 == after.view.commit.0;
        if is_true {
            // The entries that the server overwrites in this step were not committed, so do not mark them as such.
            if !self.committed.starts_with(up_to(before.log(), after.view.commit)) {
                after.view.commit = after.view.commit.min(before.view.commit);
            }
            before.view.commit = after.view.commit;
        }
        // One recorded step can contain a second event: an election timeout while a message is handled, or the
        // service's late installation of a snapshot.
        let campaigns =
            after.view.voted_for == Some(after.view.id) && after.view.term > before.view.term;
        let installs = after.snapshot > before.snapshot
            && !matches!(self.step.what, StepKind::Request | StepKind::Snapshot | StepKind::Start);
        if campaigns || installs {
            (before.view.log, before.view.commit) = (after.view.log.clone(), after.view.commit);
        }
        if campaigns && self.record.leads && self.record.sent.iter().any(Message::is_vote) {
            (before.view.term, before.view.voted_for) = (after.view.term, after.view.voted_for);
            (before.view.role, before.votes) = (Role::Candidate, Vec::new());
        }
        if !self.sees_logs {
            (before.view.log, after.view.log) = Default::default();
        }
        // Ignore a match index that cannot affect a commit: at or below the commit index, or at an entry of an earlier
        // term.
        for (peer, &shown) in
            self.record.match_index.iter().enumerate().filter(|it| it.0 != self.step.server)
        {
            let is_old =
                after.view.log.entry(Index(shown)).is_some_and(|it| it.term < after.view.term);
            if Index(shown) > self.seen.before.view.commit && !is_old {
                after.view.followers.push(Progress::new(id(peer), Index(shown), Index(shown)));
            }
        }
        (before, after)
    }

    /// Detects a server that accepts a request of a higher term without adopting that term. A vote or an
    /// acknowledgement counts for the request's term, so the server must be in that term.
    fn stays_behind(&self) -> Option<Cause> {
        let (of, term) = (self.record.request.as_ref()?.term?, self.record.term);
        let text =
            format!("{} accepts a request of term {of}, but stays in term {term}", self.name());
        (self.seen.answer.is_some() && of > term)
            .then(|| self.at(O::TermNeverFalls, Rule::HigherTerm, text, self.places(&[])))
    }

    /// If the server votes a second time in one term, returns the earlier step at which it forgot its first vote.
    fn second_vote(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let vote = |it: &Server| (it.view.term, it.view.voted_for);
        let (before, after) = (vote(&self.seen.before), vote(&self.seen.after));
        let first = before.1.filter(|_| before.0 == after.0 && before.1 != after.1);
        let first = first.filter(|_| self.minds_votes())?;
        let voter = self.own(past).rfind(|it| vote(&it.seen.before) != vote(&it.seen.after))?;
        let since = || self.own(past).filter(|it| it.number >= voter.number);
        let is_lost = |it: &&Judged<'_>| {
            it.record.voted_for.is_some_and(|it| natural(Some(it.saturating_add(1))) != first.0)
        };
        // Some followers store their leader in `votedFor`, which does not allow a second vote. So look first for a step
        // that clears the field.
        let is_free = |it: &&Judged<'_>| it.record.voted_for.is_some_and(|it| it < 0);
        let is_crash = |it: &&Judged<'_>| it.step.what == StepKind::Crash;
        let loser = since().find(is_free).or_else(|| since().find(is_lost));
        let loser =
            loser.or_else(|| since().rfind(is_crash).filter(|it| it.record.voted_for.is_none()))?;
        if is_crash(&loser) {
            return Some(loser.undoes(voter, Field::Vote, Rule::PersistVote));
        }
        let (term, shown) = (loser.record.term, loser.record.voted_for?);
        let text = format!(
            "{} has voted for S{} in term {term}, but votedFor is {shown}",
            loser.name(),
            first.0 - 1
        );
        Some(loser.at(
            O::OneVotePerTerm,
            Rule::KeepVote,
            text,
            loser.places(&[Field::Vote, Field::Term]),
        ))
    }

    /// Returns the step that handled the request whose reply arrives in this step.
    fn request<'p>(&self, past: &'p [Judged<'p>]) -> Option<&'p Judged<'p>> {
        let call = |it: &ScriptStep| (it.sent_at, it.nth, it.method.clone());
        past.iter().rfind(|it| {
            (it.step.what, it.step.server, call(it.step))
                == (StepKind::Request, self.step.peer, call(self.step))
        })
    }

    /// Detects a false acknowledgement when its reply arrives. Some solutions report success for a request that they
    /// ignore, which counts as a bug only once the leader updates a match index or its commit index because of it.
    fn false_acknowledgement(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let former = self.own(past).next_back()?.record;
        let believes =
            (&former.match_index, former.commit) != (&self.record.match_index, self.record.commit);
        let request = self.request(past).filter(|it| {
            believes && it.record.request.as_ref().is_some_and(|it| !it.is_snapshot())
        })?;
        request.broken(request.seen.answer.as_slice())
    }

    /// Detects a leader that raises a match index on a reply to a request from an earlier term. Such a reply describes
    /// the log that the leader had in that earlier term. This check works even if the log is not observable.
    fn late_reply(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let (of, term) = (self.record.request.as_ref()?.term?, self.record.term);
        let former = &self.own(past).next_back()?.record.match_index;
        let rises = self.record.match_index.iter().zip(former).any(|(now, then)| now > then);
        let leads = self.seen.before.view.leads().is_some() && self.record.leads;
        let is_late = self.step.what == StepKind::Reply && of < term;
        (is_late && leads && rises && self.damage != Damage::TwoLeaders).then(|| {
            let text = format!(
                "{} is leader in term {term}, but counts a reply to a request from term {of}",
                self.name()
            );
            self.at(O::MajorityCommits, Rule::MatchIndex, text, self.places(&[Field::Match]))
        })
    }

    /// If this crash loses a change to the log or the term, returns the cause of that loss.
    fn lost(&self, past: &[Judged<'_>]) -> Option<Cause> {
        type Keeps = fn(&Server, &Server) -> bool;
        let (before, after) = (&self.seen.before, &self.seen.after);
        let (field, rule, keeps): (_, _, Keeps) = if self.sees_logs && before.log() != after.log() {
            (Field::Log, Rule::PersistLog, |a, b| a.log() == b.log())
        } else if after.view.term < before.view.term {
            (Field::Term, Rule::PersistTerm, |a, b| a.view.term == b.view.term)
        } else {
            return None;
        };
        let writer = self.own(past).rfind(|it| !keeps(&it.seen.before, &it.seen.after))?;
        Some(self.undoes(writer, field, rule))
    }

    /// Explains why this crash loses the change that the earlier step `writer` made.
    fn undoes(&self, writer: &Judged<'_>, field: Field, rule: Rule) -> Cause {
        let (name, thing) = (self.name(), format!("{field:?}").to_lowercase());
        let Some(saver) = writer.record.writes(field).last().and_then(|it| it.saved_in.as_ref())
        else {
            let text = format!(
                "{name} changes its {thing} without persisting it. The crash at step {} loses the change",
                self.number
            );
            return writer.at(O::StateIsWritten, rule, text, writer.places(&[field, Field::Term]));
        };
        let text = format!(
            "{name} restarts with a different {thing} than it had when it persisted its state at step {}",
            writer.number
        );
        // The run does not show whether the bug is in saving the state or in restoring it.
        let places = one_of([Change::at(saver), self.places(&[field])].concat());
        self.at(O::StateIsWritten, rule, text, places)
    }

    fn applies_too_much(&self) -> Option<Cause> {
        let has = self.record.commands.len() as u64;
        let committed = self.seen.after.view.commit.max(self.seen.before.view.commit);
        let is_committed = has <= committed.0 || has <= self.committed.len() as u64;
        (self.sees_logs && !is_committed).then(|| {
            let text = format!("{} applies index {has}, which is not committed", self.name());
            let places = self.places(&[Field::Applied, Field::ApplyCh]);
            self.at(O::AppliesWhatIsCommitted, Rule::Apply, text, places)
        })
    }
}

fn show(entries: &[Entry]) -> String {
    let entry = |it: &Entry| match &it.payload {
        Payload::Command(command) => {
            format!("{}@{}", String::from_utf8_lossy(command.as_slice()), it.term.0)
        }
        _ => format!("-@{}", it.term.0),
    };
    format!("[{}]", entries.iter().map(entry).join(" "))
}
