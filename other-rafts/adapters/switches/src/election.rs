//! Elections (paper, 5.2), with pre-vote (thesis, 9.6) and check quorum (thesis, 6.2).

use std::mem::take;

use raft_driver::{Position, Role};

use crate::bug::Bug;
use crate::log::Payload;
use crate::message::Body;
use crate::node::Node;
use crate::parts::Timer;

impl Node {
    pub(crate) fn election_timeout(&mut self) {
        (self.leader, self.backs_lease) = (None, false);
        // The library with this bug waited for its writes here, and not at a transfer.
        let waits = self.has(Bug::CampaignsWhileWriting) && !self.debts.is_empty();
        if self.leads() || waits || !self.may_campaign() || self.keeps_role_of_learner() {
            return;
        }
        if self.switches.pre_vote {
            self.assume(Role::PreCandidate);
            self.ask_voters(&Body::AskPreVote { last: self.log.last() });
            self.count_vote(self.id);
        } else {
            self.campaign(false);
        }
    }

    /// A server that is no voter may be the only one that can win, because of its log. That happens while its removal
    /// is not committed (thesis, 4.2.2), and when the others count on it because of a change that it has not seen.
    fn may_campaign(&self) -> bool {
        self.is_voter() || self.is_being_removed() || self.blocks_candidate
    }

    /// Without joiners, every server has been a voter.
    fn is_being_removed(&self) -> bool {
        let former = || self.config_at(self.config.index - 1).members.all_voters();
        self.config.index > self.commit && (!self.switches.joining || former().contains(&self.id))
    }

    pub(crate) fn campaign(&mut self, transfer: bool) {
        self.assume(Role::Candidate);
        self.clock.reset(Timer::Election);
        let before = (self.term, self.vote);
        (self.term, self.vote) = (self.term + 1, Some(self.id));
        let asks_first = self.has(Bug::AsksBeforeStoring);
        if !asks_first && !self.has(Bug::CandidacyNotStored) && !self.store_vote() {
            (self.term, self.vote) = before;
            return self.assume(Role::Follower);
        }
        self.ask_voters(&Body::AskVote { last: self.log.last(), transfer });
        if asks_first {
            self.store_vote();
        }
        self.count_vote(self.id);
    }

    fn ask_voters(&mut self, request: &Body) {
        for voter in self.config.members.all_voters() {
            if voter != self.id {
                self.send(voter, request.clone());
            }
        }
    }

    pub(crate) fn hears_leader(&self) -> bool {
        self.switches.pre_vote && (self.leads() || self.leader.is_some() || self.backs_lease)
    }

    pub(crate) fn consider_pre_vote(&mut self, candidate: u64, to_term: u64, last: Position) {
        if to_term <= self.term {
            // The candidate may have the best log, and no other way to learn the term.
            self.send(candidate, Body::NoPreVote { to_term });
        } else if !self.hears_leader() && self.judge_log(last) {
            self.send(candidate, Body::PreVote { to_term });
            if self.has(Bug::PreVoteResetsTimer) {
                self.clock.reset(Timer::Election);
            }
        }
    }

    /// The voter's own members do not matter: it may lack the entry that makes it a voter (thesis, 4.1).
    pub(crate) fn consider_vote(&mut self, candidate: u64, last: Position) {
        if self.has(Bug::LearnerRefusesVote) && self.config.members.learners.contains(&self.id) {
            return;
        }
        let is_free = self.vote.is_none_or(|vote| vote == candidate);
        if self.keeps_role_of_learner() || !self.judge_log(last) || !is_free {
            return;
        }
        let before = self.vote.replace(candidate);
        if self.store_vote() || self.has(Bug::UnwrittenVoteGranted) {
            self.clock.reset(Timer::Election);
            self.send(candidate, Body::Vote);
        } else {
            self.vote = before;
        }
    }

    /// Returns whether the log of a candidate is up to date (paper, 5.4.1), and remembers if it is in its way.
    fn judge_log(&mut self, last: Position) -> bool {
        let mut own = self.log.last();
        if self.has(Bug::CompactedVoter) && self.log.entries.is_empty() {
            own.term = 0;
        }
        let is_up_to_date = (last.term, last.index) >= (own.term, own.index);
        self.blocks_candidate |= !is_up_to_date && !self.may_campaign();
        is_up_to_date
    }

    pub(crate) fn count_pre_vote(&mut self, voter: u64, to_term: u64) {
        if self.role == Role::PreCandidate && to_term == self.term + 1 {
            self.count_vote(voter);
        }
    }

    pub(crate) fn count_vote(&mut self, voter: u64) {
        self.votes.push(voter);
        self.votes.sort_unstable();
        let has_won = if self.has(Bug::VoteCountedTwice) {
            2 * self.votes.len() > self.config.members.voters.len()
        } else {
            self.votes.dedup();
            self.config.members.is_quorum(&self.votes.iter().copied().collect())
        };
        match self.role {
            Role::PreCandidate if has_won => self.campaign(false),
            Role::Candidate if has_won => self.lead(),
            _ => {}
        }
    }

    fn lead(&mut self) {
        self.assume(Role::Leader);
        self.blocks_candidate = false;
        self.applies_unstored = self.switches.apply_unstored;
        self.track_members();
        for follower in self.followers.values_mut() {
            follower.next_index = self.log.last().index + 1;
        }
        if self.switches.no_blank {
            self.heartbeat();
        } else {
            self.append(Payload::Blank);
        }
    }

    pub(crate) fn check_quorum(&mut self) {
        let mut answered = take(&mut self.answered);
        answered.insert(self.id);
        if self.switches.pre_vote && !self.config.members.is_quorum(&answered) {
            self.assume(Role::Follower);
        }
    }
}
