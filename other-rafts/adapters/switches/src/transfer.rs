//! Transfers of the leadership (thesis, 3.10). Meanwhile the leader takes no proposals, so its successor catches up.

use raft_driver::Position;

use crate::bug::Bug;
use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn transfer(&mut self, to: u64) {
        if to != self.id && self.config.members.voters.contains(&to) {
            (self.successor, self.asked_successor) = (Some(to), None);
            self.hand_over_to(to);
        }
    }

    /// Lets a follower campaign, if it is the successor and has stored the whole log.
    pub(crate) fn hand_over_to(&mut self, peer: u64) {
        let (last, known) = (self.log.last(), self.followers[&peer]);
        // The library with these two bugs counted what it had sent, and asked only once.
        let is_eager = self.has(Bug::TransferBeforeStored) || self.has(Bug::CampaignsWhileWriting);
        let has = if is_eager { known.next_index - 1 } else { known.match_index };
        if self.successor != Some(peer) || has != last.index {
            return;
        }
        if self.has(Bug::TransferBeforeStored) && self.asked_successor.replace(peer) == Some(peer) {
            return;
        }
        self.lease.is_void = self.switches.lease;
        let is_checked = self.switches.checked_transfer;
        self.send(peer, if is_checked { Body::TimeoutNowAt { last } } else { Body::TimeoutNow });
        if self.has(Bug::WritesDuringTransfer) {
            self.successor = None;
        }
    }

    /// The others hear a leader, and would refuse a pre-vote.
    pub(crate) fn take_over(&mut self) {
        if self.has(Bug::TransferAsksPreVotes) {
            self.election_timeout();
        } else {
            self.campaign(true);
        }
    }

    pub(crate) fn take_over_at(&mut self, last: Position) {
        let is_writing = self.stored() < last.index && !self.has(Bug::CampaignsWhileWriting);
        if self.log.last() == last && !is_writing {
            self.take_over();
        }
    }
}
