//! Finds the first step of a run that breaks an obligation, and the statement that has made the change.
//!
//! A broken obligation explains damage, and is no violation by itself. What a safe solution may do in another way is
//! forgiven.

#[cfg(test)]
mod tests;

use std::fmt;

use itertools::Itertools as _;
use raft_core::{Entry, Index, Membership, Payload};
use raft_view::obligations::whole_log::up_to;
use raft_view::obligations::{Body, Clause, Obligation as O, Outgoing, ServerStep};
use raft_view::{Progress, Role};
use serde::Serialize;

use crate::change::{Change, one_of, unsure};
use crate::damage::Damage;
use crate::observer::{Observed, Observer, Server, can_observe, id, natural};
use crate::record::{Message, RunRecord, StepRecord};
use crate::script::{ScriptStep, StepKind};

/// The most steps of a healing that are judged.
const MOST_HEALING: usize = 60;

/// The obligations that records show. Each has a rule of Figure 2 for programs, and what its statement changes.
/// The first four are all that two leaders of one term rest on.
const JUDGED: [(O, &str, &[&str]); 12] = [
    (O::TermNeverFalls, "term-only-rises", &["term"]),
    (O::OneVotePerTerm, "one-vote", &["vote"]),
    (O::MajorityElects, "majority", &["role", "leads", "term"]),
    (O::VoteNeedsUpToDateLog, "up-to-date", &["decision"]),
    (O::CandidateShowsItsLog, "last-log", &["log"]),
    (O::LeaderOnlyAppends, "only-leaders", &["log"]),
    (O::FollowerKeepsWhatAgrees, "conflict", &["log"]),
    (O::MajorityCommits, "commit-majority", &["commit"]),
    (O::CommitInOwnTerm, "commit-own-term", &["commit"]),
    (O::LeaderSendsItsLog, "send-from-log", &[]),
    (O::AcknowledgementIsTrue, "prev-log", &["decision"]),
    (O::FollowerLearnsCommit, "follower-commit", &["commit"]),
];

/// What sets a match index. A new leader that keeps an old one should have reset it beside its next index.
const OF_A_MATCH: &[&str] = &["match", "next", "role", "leads"];

/// A step that breaks an obligation.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Cause {
    /// The step, from 1 on.
    pub(crate) step: usize,
    obligation: &'static str,
    rule: &'static str,
    /// What the server does.
    text: String,
    /// The first of the places.
    place: String,
    #[serde(skip)]
    sentence: String,
    #[serde(skip)]
    pub(crate) places: Vec<Change>,
    /// Whether it does damage only together with another mistake.
    #[serde(skip)]
    pub(crate) is_harmless: bool,
}

impl Cause {
    /// Describes it where no run has led from it to damage.
    pub(crate) fn without_damage(&self) -> String {
        let Cause { obligation, text, place, .. } = self;
        format!(
            "A run breaks the obligation {obligation}, but no damage was found after it. {text}. Look at {place}."
        )
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Cause { step, obligation, text, sentence, .. } = self;
        write!(
            out,
            "Step {step} (>) is the first that breaks an obligation. {text}.\n{obligation}: {sentence}"
        )
    }
}

/// Returns the broken obligations up to the first that is not harmless, as far as the solution's names can be understood.
pub(crate) fn causes(played: &RunRecord, damage: Damage) -> Vec<Cause> {
    let mut causes: Vec<Cause> = Vec::new();
    // The obligations say nothing about locks and loops.
    if matches!(damage, Damage::Deadlock | Damage::BusyLoop) || !can_observe(played) {
        return causes;
    }
    let founders = &Membership::of_voters((0..played.start.len()).map(id).collect());
    let (mut observer, mut past) = (Observer::new(&played.start), Vec::new());
    for (number, (step, record)) in (1..=played.folded().count() + MOST_HEALING).zip(&played.steps)
    {
        let Some(record) = record.as_ref().filter(|_| step.server < observer.servers.len()) else {
            continue;
        };
        let (committed, seen) = (observer.committed.clone(), observer.observe(step, record));
        let sees_logs = !observer.is_blind && damage != Damage::TwoLeaders;
        let now =
            Judged { played, number, step, record, seen, founders, committed, sees_logs, damage };
        let cause = match step.what {
            StepKind::Crash => now.lost(&past),
            _ => now.cause(&past),
        };
        causes.extend(cause.or_else(|| now.base_falls(&past)).or_else(|| now.applied(&past)));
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
    founders: &'j Membership,
    /// What was committed before the step.
    committed: Vec<Entry>,
    sees_logs: bool,
    damage: Damage,
}

impl Judged<'_> {
    /// Returns the name of the server that takes the step.
    fn name(&self) -> String {
        format!("S{}", self.step.server)
    }

    fn at(&self, obligation: O, rule: &'static str, text: String, places: Vec<Change>) -> Cause {
        let sentence = raft_hunt::Check::from(obligation).sentence();
        let place = places.first().map(|it| it.place.clone()).unwrap_or_default();
        Cause {
            step: self.number,
            obligation: obligation.name(),
            rule,
            text,
            place,
            sentence,
            places,
            is_harmless: false,
        }
    }

    /// A second vote leads to a second leader, and from there to different commands.
    fn minds_votes(&self) -> bool {
        matches!(self.damage, Damage::TwoLeaders | Damage::DifferentCommands)
    }

    fn places(&self, things: &[&str]) -> Vec<Change> {
        self.record.places(self.step, things)
    }

    fn cause(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let vote = self.seen.answer.clone().filter(|it| matches!(it.body, Body::Vote(_)));
        let request = |(request, Message { to, place, .. }): &(Outgoing<'_>, Message)| {
            // A request that never arrives is not what a damage comes from.
            let arrives = self.played.steps.iter().any(|(it, _)| {
                (it.what, it.server, it.sent_at) == (StepKind::Request, *to, self.step.n)
            });
            let cause = self.broken(std::slice::from_ref(request));
            let cause = cause.filter(|_| arrives || self.played.failure.is_none())?;
            let next = self
                .record
                .changes
                .get("next")
                .and_then(|it| it.last())
                .filter(|_| self.step.what == StepKind::Reply);
            let call = Change::at(&format!("what comes before the call in {place}"));
            let places = [call, unsure(next.cloned())].concat();
            Some(Cause { places, place: place.clone(), ..cause })
        };
        (self.stays_behind())
            .or_else(|| self.second_vote(past))
            .or_else(|| Some(self.behind_commit(self.broken(vote.as_slice())?, past)))
            .or_else(|| self.false_acknowledgement(past))
            .or_else(|| self.late_reply(past))
            .or_else(|| self.next_outside_log(past))
            .or_else(|| self.empty_snapshot(past))
            .or_else(|| self.seen.requests.iter().find_map(request))
    }

    /// Judges the step as if it sent these messages.
    fn broken(&self, sends: &[Outgoing<'_>]) -> Option<Cause> {
        let (before, after) = self.forgiven();
        let disk = [before.stored()];
        let mut step = ServerStep::new(self.founders, &before, &after);
        (step.cause, step.disk, step.sends) = (self.seen.cause.clone(), &disk, sends);
        JUDGED.iter().enumerate().find_map(|(place, &(obligation, rule, things))| {
            let is_apart = obligation == O::OneVotePerTerm && !self.minds_votes();
            let is_apart = is_apart || (obligation == O::CommitInOwnTerm && self.all_have_commit());
            let clause = step.judge(obligation).err().filter(|it| {
                !is_apart && (self.sees_logs || place < 4 || *it == Clause::SendsWithoutLeading)
            })?;
            let (rule, things) = if clause == Clause::OverstatesMatch {
                ("match-index", OF_A_MATCH)
            } else {
                (rule, things)
            };
            let asked = self.record.request.as_ref().and_then(|it| it.term);
            let late = asked.filter(|it| {
                self.step.what == StepKind::Reply && natural(Some(*it)) < before.view.term.0
            });
            let detail = match obligation {
                O::LeaderOnlyAppends | O::FollowerKeepsWhatAgrees => {
                    format!(". It had {}, and has {}", show(before.log()), show(after.log()))
                }
                _ => late
                    .map(|term| format!(". The reply is to a request of term {term}"))
                    .unwrap_or_default(),
            };
            let is_harmless = clause == Clause::MixesLogs && self.keeps_stale_entries();
            // A timer may have cleared the vote, before a correct handler gives it again.
            let votes = self.record.changes.get("vote").filter(|_| obligation == O::OneVotePerTerm);
            let places = votes.map_or_else(|| self.places(things), |it| it[..1].to_vec());
            let text = clause.about(&self.name()) + &detail;
            Some(Cause { is_harmless, ..self.at(obligation, rule, text, places) })
        })
    }

    /// A false acknowledgement, and a match index at an entry of an earlier term, are forgiven until a commit rests
    /// on them.
    fn behind_commit(&self, mut cause: Cause, past: &[Judged<'_>]) -> Cause {
        if cause.rule == "follower-commit" {
            let deeper =
                self.broken(self.seen.answer.as_slice()).filter(|it| it.rule == "prev-log");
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
        if cause.rule.starts_with("commit-")
            && let Some(first) =
                past.iter().filter(|it| it.step.server == self.step.server).find(overstates)
        {
            cause.places = [first.places(OF_A_MATCH), unsure(cause.places)].concat();
            cause.place = cause.places.first().map(|it| it.place.clone()).unwrap_or_default();
        }
        cause
    }

    /// An entry of an earlier term is safe if every server has it (5.4.2).
    fn all_have_commit(&self) -> bool {
        let view = &self.seen.after.view;
        let have = view.followers.iter().filter(|it| it.match_index >= view.commit);
        have.count() + 1 == self.played.start.len()
    }

    /// Returns whether the log is a true snapshot, and then the former entries. Those can never be committed.
    fn keeps_stale_entries(&self) -> bool {
        let replaced = up_to(self.seen.after.log(), self.seen.after.snapshot);
        let kept = &self.seen.after.log()[replaced.len()..];
        self.committed.starts_with(replaced)
            && !kept.is_empty()
            && self.seen.before.log().get(replaced.len()..) == Some(kept)
    }

    /// Returns the server before and after the step, without what is harmless although the theorem does not allow it.
    fn forgiven(&self) -> (Server, Server) {
        let (mut before, mut after) = (self.seen.before.clone(), self.seen.after.clone());
        let is_true = self.committed.starts_with(after.committed())
            && after.committed().len() as u64 == after.view.commit.0;
        if is_true {
            // The entries that it replaces in this step were not committed.
            if !self.committed.starts_with(up_to(before.log(), after.view.commit)) {
                after.view.commit = after.view.commit.min(before.view.commit);
            }
            before.view.commit = after.view.commit;
        }
        // A timer has run out while a message was handled, or a service has installed a snapshot late.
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
        // A match index decides nothing up to the commit, or at an entry of an earlier term.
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

    fn stays_behind(&self) -> Option<Cause> {
        let (of, term) = (self.record.request.as_ref()?.term?, self.record.term);
        let text =
            format!("{} accepts a request of term {of}, and stays in term {term}", self.name());
        (self.seen.answer.is_some() && of > term)
            .then(|| self.at(O::TermNeverFalls, "higher-term", text, self.places(&[])))
    }

    /// A second vote in a term shows that the first was lost. Returns the step that has lost it.
    fn second_vote(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let vote = |it: &Server| (it.view.term, it.view.voted_for);
        let (before, after) = (vote(&self.seen.before), vote(&self.seen.after));
        let first = before.1.filter(|_| before.0 == after.0 && before.1 != after.1);
        let first = first.filter(|_| self.minds_votes())?;
        let own = || past.iter().filter(|it| it.step.server == self.step.server);
        let voter = own().rfind(|it| vote(&it.seen.before) != vote(&it.seen.after))?;
        let since = || own().filter(|it| it.number >= voter.number);
        let is_lost = |it: &&Judged<'_>| {
            it.record.voted_for.is_some_and(|it| natural(Some(it.saturating_add(1))) != first.0)
        };
        // Some followers note their leader in votedFor. That alone frees no vote.
        let is_free = |it: &&Judged<'_>| it.record.voted_for.is_some_and(|it| it < 0);
        let is_crash = |it: &&Judged<'_>| it.step.what == StepKind::Crash;
        let loser = since().find(is_free).or_else(|| since().find(is_lost));
        let loser =
            loser.or_else(|| since().rfind(is_crash).filter(|it| it.record.voted_for.is_none()))?;
        if is_crash(&loser) {
            return Some(loser.undoes(voter, "vote", "persist-vote"));
        }
        let (term, shown) = (loser.record.term, loser.record.voted_for?);
        let text = format!(
            "{} has voted for S{} in term {term}, but votedFor is {shown}",
            loser.name(),
            first.0 - 1
        );
        Some(loser.at(O::OneVotePerTerm, "keep-vote", text, loser.places(&["vote", "term"])))
    }

    /// A leader reads its log at `nextIndex`. One that is wrong within the log only costs time.
    fn next_outside_log(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let end = |it: &Judged<'_>| it.seen.after.log().len() as u64;
        // Some solutions count it from 0, or from their snapshot.
        let first = past.iter().find(|it| it.record.leads);
        let least = first.is_some_and(|it| it.record.next_index.contains(&(end(it) + 1)));
        let least =
            u64::from(least && self.record.snapshot.index == 0 && self.damage == Damage::Panic);
        let (peer, next) = (self.record.next_index.iter().enumerate())
            .find(|it| it.0 != self.step.server && !(least..=end(self) + 1).contains(it.1))?;
        let text = format!(
            "{} leads with nextIndex {next} for S{peer}, and its log ends at index {}",
            self.name(),
            end(self)
        );
        let own = self.played.steps.iter().filter(|it| it.0.server == self.step.server);
        let stays = own.flat_map(|it| &it.1).next_back()?.next_index.get(peer) == Some(next);
        let is_read = match self.damage {
            Damage::Panic => stays && self.played.steps.last()?.0.server == self.step.server,
            damage => stays && damage == Damage::NoRecovery,
        };
        (is_read && self.sees_logs && self.record.leads).then(|| {
            self.wrong_hint(past, *next).unwrap_or_else(|| {
                let places = self.places(&["next", "role", "leads"]);
                self.at(O::LeaderSendsItsLog, "send-from-log", text, places)
            })
        })
    }

    /// A leader is right to go on where a refusal of its term tells it to. Returns the step that has refused.
    fn wrong_hint(&self, past: &[Judged<'_>], next: u64) -> Option<Cause> {
        let Change { statement, place, .. } = self.record.changes.get("next")?.last()?;
        let (request, refusal) = (self.record.request.as_ref()?, self.record.reply.as_ref()?);
        let is_current = request.term == Some(self.record.term) && refusal.term <= request.term;
        let handler = self.request(past).filter(|_| self.record.is_refused() && is_current)?;
        // A follower may give the length of its log beside its own term, and the term and index of a conflict.
        let (last, has_conflict) = (handler.record.last_index()?, refusal.numbers().count() > 3);
        let is_length = |hint| {
            (last.max(1)..=last + 1).contains(&hint)
                && has_conflict
                && natural(request.index) >= handler.record.snapshot.index
        };
        let (name, hint) = refusal.numbers().find(|(name, hint)| {
            statement.contains(&format!(".{name}"))
                && (*hint..=hint.saturating_add(1)).contains(&next)
                && !is_length(*hint)
        })?;
        let text = format!(
            "{} refuses with {name} {hint}. Its leader follows that out of its own log, in {place}",
            handler.name()
        );
        Some(handler.at(O::LeaderSendsItsLog, "send-from-log", text, handler.places(&[])))
    }

    /// Returns the step that has made the reply of this one.
    fn request<'p>(&self, past: &'p [Judged<'p>]) -> Option<&'p Judged<'p>> {
        let call = |it: &ScriptStep| (it.sent_at, it.nth, it.method.clone());
        past.iter().rfind(|it| {
            (it.step.what, it.step.server, call(it.step))
                == (StepKind::Request, self.step.peer, call(self.step))
        })
    }

    /// A server that has not saved or read its snapshot shows that only when it sends it.
    fn empty_snapshot(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let is_empty = |it: &&Message| it.is_snapshot() && it.lacks_data && it.index > Some(0);
        let sent = self.record.sent.iter().find(is_empty)?;
        let own = past.iter().filter(|it| it.step.server == self.step.server);
        let moves = |it: &&Judged<'_>| it.seen.before.snapshot != it.seen.after.snapshot;
        let is_crash = |it: &&Judged<'_>| it.step.what == StepKind::Crash;
        let writer = own.rev().find(|it| is_crash(it) || moves(it))?;
        let text = format!(
            "{} keeps no data of its snapshot, and sends none at step {}",
            writer.name(),
            self.number
        );
        // A sender that has had data before is right.
        let has_sent =
            past.iter().flat_map(|it| &it.record.sent).any(|it| it.is_snapshot() && !it.lacks_data);
        let sender =
            Change::at(&sent.place).into_iter().filter(|_| !has_sent && !is_crash(&writer));
        let places = one_of(writer.places(&[]).into_iter().chain(sender).collect());
        Some(writer.at(O::StateIsWritten, "persist-log", text, places))
    }

    /// Some solutions say yes to a request that they ignore. That counts only once the leader believes it.
    fn false_acknowledgement(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let former = past.iter().rfind(|it| it.step.server == self.step.server)?.record;
        let believes =
            (&former.match_index, former.commit) != (&self.record.match_index, self.record.commit);
        let request = self.request(past).filter(|it| {
            believes && it.record.request.as_ref().is_some_and(|it| !it.is_snapshot())
        })?;
        request.broken(request.seen.answer.as_slice())
    }

    /// This needs no log. A next index that is only wrong costs time, unless it is out of range.
    fn late_reply(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let of = self.record.request.as_ref()?.term.filter(|of| *of < self.record.term)?;
        let former = past.iter().rfind(|it| it.step.server == self.step.server)?.record;
        let falls = self.record.match_index < former.match_index;
        let things = match self.damage {
            Damage::Panic => &["match", "next"][..],
            _ if falls => &[],
            _ => &["match"],
        };
        let counts = self.step.what == StepKind::Reply
            && self.seen.before.view.leads().is_some()
            && self.record.leads;
        let text = format!(
            "{} leads term {}, and counts the reply to a request of term {of}",
            self.name(),
            self.record.term
        );
        (counts
            && self.damage != Damage::TwoLeaders
            && things.iter().any(|it| self.record.changes.contains_key(*it)))
        .then(|| self.at(O::MajorityCommits, "match-index", text, self.places(things)))
    }

    /// Returns the step whose change a crash has undone.
    fn lost(&self, past: &[Judged<'_>]) -> Option<Cause> {
        type Keeps = fn(&Server, &Server) -> bool;
        let (before, after) = (&self.seen.before, &self.seen.after);
        let (thing, rule, keeps): (_, _, Keeps) = if self.sees_logs && before.log() != after.log() {
            ("log", "persist-log", |a, b| a.log() == b.log())
        } else if after.view.term < before.view.term {
            ("term", "persist-term", |a, b| a.view.term == b.view.term)
        } else {
            return None;
        };
        let writer = past.iter().rfind(|it| {
            it.step.server == self.step.server && !keeps(&it.seen.before, &it.seen.after)
        })?;
        Some(self.undoes(writer, thing, rule))
    }

    /// The entries of a log may stay as they are while the server takes them for others.
    fn base_falls(&self, past: &[Judged<'_>]) -> Option<Cause> {
        let mut own = past.iter().rev().filter(|it| it.step.server == self.step.server);
        let ((_, had), (name, has)) =
            (own.clone().next()?.record.base.as_ref()?, self.record.base.as_ref()?);
        if has >= had || self.seen.before.snapshot == Index::ZERO {
            return None;
        } else if self.step.what != StepKind::Crash {
            let text =
                format!("{} lowers {name}, the start of its log, from {had} to {has}", self.name());
            let places = self.places(&["base"]);
            return Some(self.at(O::FollowerKeepsWhatAgrees, "conflict", text, places));
        }
        let saved = own.find_map(|it| it.record.changes.get("saved log")).cloned();
        let text = format!("{} restarts with {name} {has}, and had {had}", self.name());
        let places = one_of([saved.unwrap_or_default(), self.places(&["base"])].concat());
        Some(self.at(O::StateIsWritten, "persist-log", text, places))
    }

    /// Explains why this crash undoes the change of an earlier step.
    fn undoes(&self, writer: &Judged<'_>, thing: &str, rule: &'static str) -> Cause {
        let (saved, crash) = (format!("saved {thing}"), self.number);
        if !writer.record.changes.contains_key(&saved) {
            let text = format!(
                "{} changes its {thing}, and does not save it. The crash at step {crash} undoes that",
                writer.name()
            );
            return writer.at(
                O::StateIsWritten,
                rule,
                text,
                writer.places(&[thing, "term", "saved"]),
            );
        }
        let text = format!(
            "{} restarts with another {thing} than it had when it saved its state at step {}",
            self.name(),
            writer.number
        );
        // What is read is overwritten, or else it was saved or read wrongly.
        let all = self.record.changes.get(thing).map_or(&[][..], Vec::as_slice);
        let reads = |it: &Change| it.place.to_lowercase().contains("persist");
        let places = match all.iter().rposition(reads).and_then(|read| all.get(read + 1)) {
            Some(later) => vec![later.clone()],
            None if all.is_empty() => [writer.places(&[&saved]), self.places(&[])].concat(),
            None => writer.places(&[&saved]).into_iter().chain(all.last().cloned()).collect(),
        };
        self.at(O::StateIsWritten, rule, text, one_of(places))
    }

    fn lowers_commit(&self) -> bool {
        self.step.what != StepKind::Crash
            && self.seen.after.view.commit < self.seen.before.view.commit
    }

    fn fallen_commit(&self) -> Cause {
        let places = self.places(&["commit"]);
        let text = Clause::CommitFalls.about(&self.name());
        self.at(O::FollowerLearnsCommit, "follower-commit", text, places)
    }

    /// Judges `lastApplied`, and what the service has got.
    fn applied(&self, past: &[Judged<'_>]) -> Option<Cause> {
        // Some solutions have the field, and count elsewhere.
        let mut records = self.played.steps.iter().flat_map(|it| &it.1);
        let is_used = records.any(|it| it.last_applied > Some(0));
        let shown = self.record.last_applied.filter(|_| is_used).map(|it| natural(Some(it)));
        let has = self.record.commands.len() as u64;
        let former = past.iter().rfind(|it| it.step.server == self.step.server).map(|it| it.record);
        let is_disorder =
            matches!(self.damage, Damage::AppliedOutOfOrder | Damage::SnapshotGoesBack);
        let committed = self.seen.after.view.commit.max(self.seen.before.view.commit);
        let text = match shown {
            Some(shown) if is_disorder && self.step.what == StepKind::Crash && shown > has => {
                format!(
                    "{} restarts with lastApplied {shown}, but its service has only {has}",
                    self.name()
                )
            }
            Some(shown)
                if is_disorder
                    && self.step.what != StepKind::Crash
                    && shown < natural(former?.last_applied) =>
            {
                // A handler is right to rely on a commit index that covers what is applied.
                let own = past.iter().rev().filter(|it| it.step.server == self.step.server);
                let fall = own.take_while(|it| it.record.commit < it.record.last_applied).last();
                if let Some(fall) = fall.filter(|it| it.lowers_commit()) {
                    return Some(fall.fallen_commit());
                }
                format!("{}'s lastApplied falls to {shown}", self.name())
            }
            None if is_disorder
                && self.step.what != StepKind::Crash
                && self.record.commit < former?.commit =>
            {
                return Some(self.fallen_commit());
            }
            _ if self.sees_logs
                && has > committed.0
                && up_to(&self.committed, Index(has)).len() as u64 != has =>
            {
                format!("{} applies index {has}, which is not committed", self.name())
            }
            _ => return None,
        };
        Some(self.at(
            O::AppliesWhatIsCommitted,
            "apply",
            text,
            self.places(&["applied", "applyCh"]),
        ))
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
