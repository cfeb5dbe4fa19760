//! Transfers of the leadership (thesis, 3.10). Meanwhile the leader takes no proposals, so its successor catches up.

use crate::message::Body;
use crate::node::Node;

impl Node {
    pub(crate) fn transfer(&mut self, to: u64) {
        if to != self.id && self.config.members.voters.contains(&to) {
            self.successor = Some(to);
            self.hand_over_to(to);
        }
    }

    /// Lets a follower campaign, if it is the successor and has the whole log.
    pub(crate) fn hand_over_to(&mut self, peer: u64) {
        let last = self.log.last().index;
        if self.successor == Some(peer) && self.followers[&peer].match_index == last {
            self.send(peer, Body::TimeoutNow);
        }
    }
}
