//! Check quorum: a leader that hears from no majority steps down (thesis, section 6.2), and a server that
//! hears from its leader grants no vote (section 4.2.3).
//!
//! The two belong together. A leader in contact with a majority cannot be deposed by a server that is
//! not: the majority grants it no vote. If contact alone ruled, a leader that the others hear, and that
//! hears none of them, would lead for ever and commit nothing; so such a leader steps down.
//!
//! The core has no clock. [`Input::LeaderSilent`](crate::Input::LeaderSilent) ends a follower's contact,
//! and [`Input::CheckQuorum`](crate::Input::CheckQuorum) ends a period in which a leader collects answers.

use crate::message::RequestVote;
use crate::node::Role;
use crate::rules::Rule;
use crate::step::Step;
use crate::types::NodeId;

impl Step<'_> {
    /// Records that the leader was silent for the minimum election timeout.
    pub(crate) fn leader_silent(&mut self) {
        if let Role::Follower { in_contact, .. } = &mut self.node.role {
            *in_contact = false;
        }
    }

    /// Decides whether a server ignores a RequestVote, and its term, because it leads or is in contact with
    /// its leader. An election that the leader itself has asked for is no disruption.
    pub(crate) fn contact_refuses_vote(&self, request: &RequestVote) -> bool {
        if !self.node.config.stability.check_quorum {
            return false;
        }
        let in_contact = match &self.node.role {
            Role::Follower { in_contact, .. } => *in_contact,
            Role::PreCandidate { .. } | Role::Candidate { .. } => false,
            Role::Leader(_) => true,
        };
        self.holds(Rule::ContactRefusesVote, in_contact)
            && !self.holds(Rule::TransferPassesContact, request.leadership_transfer)
    }

    /// Records that a follower has answered the leader.
    pub(crate) fn record_answer(&mut self, follower: NodeId) {
        if self.node.config.stability.check_quorum
            && let Role::Leader(leadership) = &mut self.node.role
        {
            leadership.answered.insert(follower);
        }
    }

    /// Steps down if no majority has answered since the last check, and begins the next period.
    pub(crate) fn check_quorum(&mut self) {
        let Role::Leader(leadership) = &mut self.node.role else {
            return;
        };
        if !self.node.config.stability.check_quorum {
            return;
        }
        let answered = std::mem::take(&mut leadership.answered);
        let is_followed = self.leads_majority(|id| answered.contains(&id));
        if self.holds(Rule::StepDownWithoutQuorum, !is_followed) {
            self.become_follower(None);
        }
    }
}
