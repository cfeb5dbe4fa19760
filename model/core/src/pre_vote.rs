//! Pre-vote (thesis, section 9.6): a server that was cut off does not depose a leader that works.
//!
//! A server whose election timer runs out does not enter a new term at once. It becomes a
//! *pre-candidate* and asks the others whether they would vote for it. A server would not if it leads, if
//! it is in contact with its leader, if it is in a later term, or if its log is more up-to-date. Only
//! with the answers of a majority does the pre-candidate start an election (section 5.2 of the paper).
//!
//! A pre-vote is an opinion and not a promise: it changes nothing at the server that gives it, and it need
//! not be durable. Elections rest on votes alone, so pre-vote adds nothing to safety and takes nothing
//! from it.
//!
//! A request for pre-votes raises no term. A refusal carries the term of the server that refuses, and the
//! pre-candidate enters it. Otherwise a server with an up-to-date log and an old term could never win
//! against one with a later term and a shorter log.

use std::collections::BTreeSet;

use crate::effect::Effect;
use crate::message::{Message, PreVote, PreVoteReply};
use crate::node::Role;
use crate::rules::Rule;
use crate::step::Step;
use crate::types::NodeId;

impl Step<'_> {
    /// Becomes a pre-candidate and asks all other servers for their pre-votes.
    pub(crate) fn ask_for_pre_votes(&mut self) {
        let pre_votes = BTreeSet::from([self.node.id()]);
        self.node.role = Role::PreCandidate { pre_votes };
        self.effect(Effect::ResetElectionTimer);
        let request = PreVote { term: self.node.current_term, last_log: self.node.log.last() };
        self.send_to_voters(&Message::PreVote(request), None);
        self.count_pre_votes();
    }

    /// Answers a server that asks for a pre-vote.
    pub(crate) fn pre_vote(&mut self, pre_candidate: NodeId, request: &PreVote) {
        let reply = PreVoteReply {
            term: self.node.current_term,
            request_term: request.term,
            granted: self.grants_pre_vote(request),
        };
        self.reply(pre_candidate, Message::PreVoteReply(reply), self.node.disk.unsynced_vote);
    }

    fn grants_pre_vote(&self, request: &PreVote) -> bool {
        let node = &*self.node;
        let in_contact = matches!(node.role, Role::Follower { in_contact: true, .. });
        self.holds(Rule::RefuseStalePreCandidate, request.term >= node.current_term)
            && self.holds(Rule::LeaderRefusesPreVote, !node.is_leader())
            && self.holds(Rule::ContactRefusesPreVote, !in_contact)
            && self.holds(Rule::PreCandidateUpToDate, request.last_log >= node.log.last())
    }

    /// Handles a pre-vote, or a refusal, for this node.
    pub(crate) fn pre_vote_reply(&mut self, from: NodeId, reply: &PreVoteReply) {
        if !self.holds(Rule::CountPreVotesOfThisTerm, reply.request_term == self.node.current_term)
        {
            return;
        }
        if let Role::PreCandidate { pre_votes } = &mut self.node.role
            && reply.granted
        {
            pre_votes.insert(from);
            self.count_pre_votes();
        }
    }

    /// Starts an election if the pre-votes suffice.
    fn count_pre_votes(&mut self) {
        let Role::PreCandidate { pre_votes } = &self.node.role else {
            return;
        };
        if self.are_enough_votes(Rule::PreVoteQuorum, pre_votes) {
            self.start_election(false);
        }
    }
}
