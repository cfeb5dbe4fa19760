//! The rules about terms, and the handler of each message.

use raft_driver::Role;

use crate::bug::Bug;
use crate::message::{Body, Message};
use crate::node::Node;
use crate::parts::Timer;

impl Node {
    pub(crate) fn receive(&mut self, from: u64, Message { term, body }: Message) {
        match body {
            // A pre-vote is a question about a future term, and changes nobody's present one.
            Body::AskPreVote { last } => return self.consider_pre_vote(from, term + 1, last),
            Body::PreVote { to_term } => return self.count_pre_vote(from, to_term),
            Body::NoPreVote { .. } if self.has(Bug::PreVoteTermIgnored) => return,
            // Not even the term of this candidate may disturb a leader that works (thesis, 4.2.3).
            Body::AskVote { transfer: false, .. } if self.hears_leader() => return,
            _ => {}
        }
        if term > self.term {
            self.enter_term(term);
        }
        if term < self.term && !self.overlooks_age(&body) {
            if body.is_of_leader() || matches!(body, Body::AskVote { .. }) {
                self.send(from, Body::Stale);
            }
            return;
        }
        if body.is_of_leader() {
            if self.role == Role::Candidate && self.has(Bug::CandidateIgnoresLeader) {
                return;
            }
            self.follow(from);
        }
        if self.switches.pre_vote && self.leads() {
            self.answered.insert(from);
        }
        self.handle(from, body);
    }

    fn handle(&mut self, from: u64, body: Body) {
        match body {
            Body::AskVote { last, .. } => self.consider_vote(from, last),
            Body::Vote if self.role == Role::Candidate => self.count_vote(from),
            Body::Append { prev, entries, commit } => self.accept(from, prev, entries, commit),
            Body::Installed { .. } if self.leads() && !self.followers.contains_key(&from) => {
                assert!(!self.has(Bug::AnswerOfRemovedServer), "the sender has no progress");
            }
            Body::Ack { index } | Body::Installed { index } if self.leads() => {
                self.note_match(from, index);
            }
            Body::Refusal { index, hint } if self.leads() => self.back_off(from, index, hint),
            Body::Busy { last } if self.leads() => self.note_busy(from, last),
            Body::Install(snapshot) => self.install(from, snapshot),
            Body::Probe { read, commit } => self.answer_probe(from, read, commit),
            Body::Probed { read } => self.confirm_read(from, read),
            Body::AskRead { read } => self.begin_read(from, read),
            Body::ReadAt { read, index } if self.forwarded.remove(&read) => {
                self.read_at(read, index);
            }
            Body::AskLease { at } => self.send(from, Body::Lease { at }),
            Body::Lease { at } if self.leads() => self.note_lease(from, at),
            Body::TimeoutNow => self.take_over(),
            Body::TimeoutNowAt { last } => self.take_over_at(last),
            _ => {}
        }
    }

    fn enter_term(&mut self, term: u64) {
        self.vote = None;
        if self.has(Bug::TermAndVoteTorn) {
            self.store_term_and_vote();
        }
        self.term = term;
        self.store_term_and_vote();
        self.assume(Role::Follower);
    }

    fn overlooks_age(&self, body: &Body) -> bool {
        match body {
            Body::Vote => self.has(Bug::OldVote),
            Body::Ack { .. } => self.has(Bug::OldAck),
            _ => false,
        }
    }

    fn follow(&mut self, leader: u64) {
        self.assume(Role::Follower);
        self.leader = (self.switches.pre_vote || self.switches.any_server).then_some(leader);
        self.backs_lease = self.switches.lease;
        self.clock.reset(Timer::Election);
        self.clock.reset(Timer::LeaderSilent);
        self.blocks_candidate = false;
        if self.has(Bug::VoteErased) {
            self.vote = None;
            self.store_term_and_vote();
        }
    }
}
