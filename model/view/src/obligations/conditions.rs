//! The condition of each obligation, clause by clause as in `specs/proof/Raft/Obligations.lean`.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use raft_core::{Entry, Index, Membership, NodeId, PendingRead, ReadRound};

use super::clause::Clause;
use super::obligation::Obligation;
use super::server_step::{Body, Cause, Offer, ServerStep, Stored};
use super::whole_log::{common, configurations, last, up_to};
use crate::view::{Progress, Role};

/// Nothing, or what the server has done wrong.
type Kept = Result<(), Clause>;

fn need(holds: bool, otherwise: Clause) -> Kept {
    if holds { Ok(()) } else { Err(otherwise) }
}

impl ServerStep<'_> {
    /// Decides whether the step keeps an obligation.
    ///
    /// # Errors
    ///
    /// The first clause of the obligation that the step breaks.
    pub fn judge(&self, obligation: Obligation) -> Result<(), Clause> {
        match obligation {
            Obligation::TermNeverFalls => self.term_never_falls(),
            Obligation::OneVotePerTerm => self.one_vote_per_term(),
            Obligation::CandidateShowsItsLog => self.candidate_shows_its_log(),
            Obligation::VoteNeedsUpToDateLog => self.vote_needs_up_to_date_log(),
            Obligation::MajorityElects => self.majority_elects(),
            Obligation::LeaderOnlyAppends => self.leader_only_appends(),
            Obligation::LeaderSendsItsLog => self.leader_sends_its_log(),
            Obligation::FollowerKeepsWhatAgrees => self.follower_keeps_what_agrees(),
            Obligation::AcknowledgementIsTrue => self.acknowledgement_is_true(),
            Obligation::MajorityCommits => self.majority_commits(),
            Obligation::CommitInOwnTerm => self.commit_in_own_term(),
            Obligation::FollowerLearnsCommit => self.follower_learns_commit(),
            Obligation::ChangeAfterCommit => self.change_after_commit(),
            Obligation::SnapshotIsCommitted => self.snapshot_is_committed(),
            Obligation::AppliesWhatIsCommitted => self.applies_what_is_committed(),
            Obligation::StateIsWritten => self.state_is_written(),
            Obligation::PromiseWaitsForDisk => self.promise_waits_for_disk(),
            Obligation::ReadNotesCommit => self.read_notes_commit(),
            Obligation::ReadWaitsForMajority => self.read_waits_for_majority(),
        }
    }

    /// Does what [`ServerStep::judge`] does, for a caller that only shows the result.
    ///
    /// # Errors
    ///
    /// The [text](Clause::text) of the clause.
    pub fn keeps(&self, obligation: Obligation) -> Result<(), &'static str> {
        self.judge(obligation).map_err(Clause::text)
    }

    /// Returns the first obligation that the step breaks, and what the server has done wrong.
    pub fn first_broken(&self) -> Option<(Obligation, &'static str)> {
        Obligation::ALL.iter().find_map(|it| self.keeps(*it).err().map(|wrong| (*it, wrong)))
    }

    fn term_never_falls(&self) -> Kept {
        let term = self.after.view.term;
        need(self.before.view.term <= term, Clause::TermFalls)?;
        need(self.sends.iter().all(|it| it.term == term), Clause::SendsAnotherTerm)
    }

    fn one_vote_per_term(&self) -> Kept {
        let (before, after) = (self.before.view.voted_for, self.after.view.voted_for);
        let stays = !self.stays_in_term() || before.is_none() || after == before;
        need(stays, Clause::ChangesVote)?;
        self.each_send(|body| match body {
            Body::Vote(candidate) => need(after == Some(*candidate), Clause::ForgetsGrantedVote),
            _ => Ok(()),
        })
    }

    fn candidate_shows_its_log(&self) -> Kept {
        let campaigns = self.after.view.role == Role::Candidate;
        if campaigns {
            need(self.after.log() == self.before.log(), Clause::CandidateChangesLog)?;
            let is_new = self.before.view.term < self.after.view.term;
            need(is_new || self.was(Role::Candidate), Clause::CampaignsWithoutNewTerm)?;
        }
        self.each_send(|body| match body {
            Body::RequestVote(shown) => {
                need(campaigns, Clause::AsksWithoutCampaign)?;
                need(*shown == last(self.after.log()), Clause::MisstatesLog)
            }
            _ => Ok(()),
        })
    }

    fn vote_needs_up_to_date_log(&self) -> Kept {
        self.each_send(|body| match (body, self.heard()) {
            (Body::Vote(candidate), Some((sender, Body::RequestVote(shown)))) => {
                need(sender == *candidate, Clause::VotesForAnother)?;
                let own = last(self.after.log());
                let is_up_to_date = (own.term.0, own.index.0) <= (shown.term.0, shown.index.0);
                need(is_up_to_date, Clause::VotesForOlderLog)
            }
            (Body::Vote(_), _) => Err(Clause::VotesWithoutRequest),
            _ => Ok(()),
        })
    }

    fn majority_elects(&self) -> Kept {
        match self.after.view.role {
            Role::Candidate => need(
                self.after.votes.iter().all(|voter| self.has_vote(*voter)),
                Clause::CountsMissingVote,
            ),
            Role::Leader if !self.was(Role::Leader) => {
                need(self.was(Role::Candidate), Clause::LeadsWithoutCampaign)?;
                let elected = is_quorum(self.members(self.before.log()), |n| self.has_vote(n));
                need(elected, Clause::LeadsWithoutMajority)
            }
            _ => Ok(()),
        }
    }

    fn leader_only_appends(&self) -> Kept {
        if !self.leads() {
            return Ok(());
        }
        let new = self.after.log().strip_prefix(self.before.log());
        let new = new.ok_or(Clause::LeaderOverwrites)?;
        let is_own = |entry: &Entry| entry.term == self.after.view.term;
        need(new.iter().all(is_own), Clause::AppendsAnotherTerm)
    }

    fn leader_sends_its_log(&self) -> Kept {
        let after = self.after;
        self.each_send(|body| {
            let Body::Offer(offer) = body else { return Ok(()) };
            need(self.leads(), Clause::SendsWithoutLeading)?;
            need(after.log().starts_with(&offer.log), Clause::SendsAnotherLog)?;
            need(offer.commit <= after.view.commit, Clause::OverstatesCommit)?;
            let is_begun = after.view.role != Role::Leader || offer.round <= after.round;
            need(is_begun, Clause::OverstatesRound)
        })
    }

    fn follower_keeps_what_agrees(&self) -> Kept {
        let (before, after) = (self.before.log(), self.after.log());
        if self.leads() || after == before {
            return Ok(());
        }
        let offer = self.offer().ok_or(Clause::LogChangesWithoutRequest)?;
        need(!before.starts_with(&offer.log), Clause::LogChangesNeedlessly)?;
        let is_known = offer.log.starts_with(after) || before.starts_with(after);
        need(is_known, Clause::MixesLogs)?;
        let agreeing = common(before, &offer.log);
        need(after.starts_with(agreeing), Clause::RemovesAgreeing)?;
        need(after.starts_with(self.before.committed()), Clause::RemovesCommitted)
    }

    fn acknowledgement_is_true(&self) -> Kept {
        let after = self.after;
        self.each_send(|body| {
            let Body::Ack(index, round) = *body else { return Ok(()) };
            let offer = self.offer().ok_or(Clause::AcksWithoutRequest)?;
            need(round <= offer.round, Clause::AcksLaterRound)?;
            need(index <= last(after.log()).index, Clause::AcksMissingEntries)?;
            let held = up_to(after.log(), index);
            let agrees = offer.log.starts_with(held)
                || index <= after.view.commit
                || last(held).term == after.view.term;
            need(agrees, Clause::AcksUncheckedEntries)
        })
    }

    fn majority_commits(&self) -> Kept {
        for known in self.followers_after() {
            let is_acked = self.has_ack(known.follower, |ack| known.match_index <= ack.match_index);
            need(known.match_index == Index(0) || is_acked, Clause::OverstatesMatch)?;
        }
        let (before, after) = (self.before.view.commit, self.after.view.commit);
        if !self.leads() || after == before {
            return Ok(());
        }
        need(before < after, Clause::CommitFalls)?;
        need(self.by_quorum(&|n| self.holds(after, n)), Clause::CommitsWithoutMajority)
    }

    fn commit_in_own_term(&self) -> Kept {
        let commit = self.after.view.commit;
        let commits = self.leads() && self.before.view.commit < commit;
        need(!commits || commit <= last(self.before.log()).index, Clause::CommitsUnwrittenEntry)?;
        need(!commits || self.is_own_entry(commit), Clause::CommitsAnotherTerm)
    }

    fn follower_learns_commit(&self) -> Kept {
        let (before, after) = (self.before.view.commit, self.after.view.commit);
        if self.leads() || after == before {
            return Ok(());
        }
        need(before < after, Clause::CommitFalls)?;
        need(after <= last(self.after.log()).index, Clause::CommitBeyondLog)?;
        let committed = self.after.committed();
        // A log that ends in the leader's term is a prefix of the leader's, even beyond the offer.
        let is_leaders_log = last(self.after.log()).term == self.after.view.term;
        let is_told = self.offer().is_some_and(|offer| {
            up_to(&offer.log, offer.commit).starts_with(committed)
                || (after <= offer.commit && is_leaders_log)
        });
        need(is_told || self.before.machine.starts_with(committed), Clause::CommitsUncheckedEntries)
    }

    fn change_after_commit(&self) -> Kept {
        let before = self.before.log();
        let mut new = configurations(self.after.log().get(before.len()..).unwrap_or_default());
        let Some(next) = new.next().filter(|_| self.leads()) else { return Ok(()) };
        need(new.next().is_none(), Clause::TwoConfigurations)?;
        let former = self.members(before);
        if refines(next, former) {
            return Ok(());
        }
        need(overlap(former, next), Clause::DisjointQuorums)?;
        let settles = |count: usize| {
            let index = Index(count as u64);
            index <= self.after.view.commit
                && self.is_own_entry(index)
                && configurations(&before[count..]).next().is_none()
                && (index <= self.before.view.commit || is_quorum(former, |n| self.holds(index, n)))
        };
        need((0..=before.len()).any(settles), Clause::ChangesBeforeCommit)
    }

    fn snapshot_is_committed(&self) -> Kept {
        need(self.after.snapshot <= self.after.view.commit, Clause::SnapshotBeyondCommit)
    }

    fn applies_what_is_committed(&self) -> Kept {
        let (before, after) = (self.before.machine, self.after.machine);
        if after == before {
            return Ok(());
        }
        need(after.starts_with(before), Clause::UndoesApplied)?;
        need(self.after.committed().starts_with(after), Clause::AppliesUncommitted)
    }

    fn state_is_written(&self) -> Kept {
        let newest = self.write.or(self.disk.last().copied());
        need(newest == Some(self.after.stored()), Clause::WritesAnotherState)
    }

    fn promise_waits_for_disk(&self) -> Kept {
        let disks = || self.disk.iter().chain(&self.write);
        for send in self.sends {
            need(send.waits < disks().count(), Clause::WaitsForNoWrite)?;
            let has_term = |left: &Stored<'_>| left.term == send.term;
            for left in disks().skip(send.waits) {
                match send.body {
                    Body::RequestVote(_) => {
                        need(has_term(left), Clause::AsksBeforeDurable)?;
                    }
                    Body::Vote(candidate) => need(
                        has_term(left) && left.voted_for == Some(candidate),
                        Clause::VotesBeforeDurable,
                    )?,
                    Body::Ack(index, _) => need(
                        has_term(left) && left.log.starts_with(up_to(self.after.log(), index)),
                        Clause::AcksBeforeDurable,
                    )?,
                    Body::Offer(_) => {}
                }
            }
        }
        Ok(())
    }

    fn read_notes_commit(&self) -> Kept {
        if self.after.view.role != Role::Leader {
            return Ok(());
        }
        let falls = self.was(Role::Leader) && self.after.round < self.before.round;
        need(!falls, Clause::RoundFalls)?;
        for read in &self.after.reads {
            let mut due = self.due_reads().filter(|due| due.id == read.id).peekable();
            need(due.peek().is_some(), Clause::AcceptsReadBeforeCommit)?;
            need(
                due.any(|due| due.read_index <= read.read_index && due.round <= read.round),
                Clause::ReadWaitsTooLittle,
            )?;
        }
        Ok(())
    }

    fn read_waits_for_majority(&self) -> Kept {
        for known in self.followers_after() {
            need(
                known.round == ReadRound(0)
                    || self.has_ack(known.follower, |it| known.round <= it.round),
                Clause::OverstatesAckedRound,
            )?;
        }
        for id in self.serves {
            let due = || self.due_reads().filter(|due| due.id == *id);
            need(due().next().is_some(), Clause::ServesWithoutCommit)?;
            let applied = || due().filter(|due| due.read_index <= self.applied);
            need(applied().next().is_some(), Clause::ServesBeforeApplied)?;
            need(
                applied().any(|due| self.by_quorum(&|n| self.confirms(due.round, n))),
                Clause::ServesWithoutMajority,
            )?;
        }
        Ok(())
    }
}

/// What the server knows in the step.
impl ServerStep<'_> {
    fn each_send(&self, condition: impl Fn(&Body<'_>) -> Kept) -> Kept {
        self.sends.iter().try_for_each(|send| condition(&send.body))
    }

    fn stays_in_term(&self) -> bool {
        self.after.view.term == self.before.view.term
    }

    /// Returns whether it had this role before the step, and stays in that term.
    fn was(&self, role: Role) -> bool {
        self.before.view.role == role && self.stays_in_term()
    }

    /// Returns whether it acts as a leader. A leader may step down at the end of the step.
    fn leads(&self) -> bool {
        self.was(Role::Leader) || self.after.view.role == Role::Leader
    }

    /// Returns the message that it receives, with its sender, if that is of its term.
    fn heard(&self) -> Option<(NodeId, &Body<'_>)> {
        match &self.cause {
            Cause::Receive(from, term, body) if *term == self.after.view.term => {
                Some((*from, body))
            }
            _ => None,
        }
    }

    /// Returns the request of the leader of its term.
    fn offer(&self) -> Option<&Offer<'_>> {
        if let Some((_, Body::Offer(offer))) = self.heard() { Some(offer) } else { None }
    }

    fn members<'l>(&'l self, log: &'l [Entry]) -> &'l Membership {
        configurations(log).next_back().map_or(self.founders, |latest| latest)
    }

    /// A leader that appends a configuration may count by the former one, or by the new one.
    fn by_quorum(&self, agrees: &dyn Fn(NodeId) -> bool) -> bool {
        [self.before, self.after].iter().any(|it| is_quorum(self.members(it.log()), agrees))
    }

    /// Returns whether a server has voted for it in this term. Its own vote counts when it is durable.
    fn has_vote(&self, voter: NodeId) -> bool {
        let id = self.before.view.id;
        let has_own =
            |left: &Stored<'_>| left.term == self.after.view.term && left.voted_for == Some(id);
        (self.was(Role::Candidate) && self.before.votes.contains(&voter))
            || self.heard() == Some((voter, &Body::Vote(id)))
            || (voter == id && self.disk.iter().all(has_own))
    }

    fn followers_after(&self) -> &[Progress] {
        if self.after.view.role == Role::Leader { &self.after.view.followers } else { &[] }
    }

    /// Returns whether it has got such an acknowledgement of this term from a server.
    fn has_ack(&self, from: NodeId, such: impl Fn(&Progress) -> bool) -> bool {
        let is_it = |ack: &Progress| ack.follower == from && such(ack);
        let is_heard = match self.heard() {
            Some((sender, Body::Ack(index, round))) => {
                is_it(&Progress { round: *round, ..Progress::new(sender, *index, *index) })
            }
            _ => false,
        };
        is_heard || (self.was(Role::Leader) && self.before.view.followers.iter().any(is_it))
    }

    /// Returns whether a server has its log up to an index. It counts itself when these entries are durable.
    fn holds(&self, index: Index, server: NodeId) -> bool {
        let entries = up_to(self.before.log(), index);
        let is_durable = || self.disk.iter().all(|left| left.log.starts_with(entries));
        self.has_ack(server, |ack| index <= ack.match_index)
            || (server == self.before.view.id && is_durable())
    }

    /// Returns whether a server has followed it since a round began.
    fn confirms(&self, round: ReadRound, server: NodeId) -> bool {
        server == self.before.view.id || self.has_ack(server, |ack| round <= ack.round)
    }

    /// Returns whether its log had an entry of its term at an index before the step.
    fn is_own_entry(&self, index: Index) -> bool {
        let end = last(up_to(self.before.log(), index));
        end.index == index && end.term == self.before.view.term
    }

    /// Returns the reads that it may keep or serve, and the least that each has to wait for.
    fn due_reads(&self) -> impl Iterator<Item = PendingRead> {
        let before = self.before;
        let new = match self.cause {
            Cause::Read(id) if last(before.committed()).term == before.view.term => {
                let round = ReadRound(before.round.0.saturating_add(1));
                Some(PendingRead { id, read_index: before.view.commit, round })
            }
            _ => None,
        };
        let led = self.was(Role::Leader);
        before.reads.iter().copied().chain(new).filter(move |_| led)
    }
}

/// Returns whether a majority of the voters agrees, and in a joint configuration one of the old voters too. The proof needs
/// majorities, so the obligations do not ask raft-core what a quorum is.
pub fn is_quorum(members: &Membership, agrees: impl Fn(NodeId) -> bool) -> bool {
    let is_majority = |voters: &BTreeSet<NodeId>| {
        voters.len() < 2 * voters.iter().filter(|voter| agrees(**voter)).count()
    };
    is_majority(&members.voters)
        && (members.old_voters.is_empty() || is_majority(&members.old_voters))
}

/// Returns whether every quorum of one configuration has a server in common with every quorum of the other. It
/// tries every way to split the voters of the first in two.
fn overlap(one: &Membership, other: &Membership) -> bool {
    !one.voters.union(&one.old_voters).powerset().any(|side| {
        is_quorum(one, |it| side.contains(&&it)) && is_quorum(other, |it| !side.contains(&&it))
    })
}

/// Returns whether every quorum of one configuration is a quorum of the other, as with a joint configuration and the
/// one before it.
fn refines(one: &Membership, other: &Membership) -> bool {
    one.voters.union(&one.old_voters).powerset().all(|side| {
        let agrees = |it| side.contains(&&it);
        !is_quorum(one, agrees) || is_quorum(other, agrees)
    })
}
