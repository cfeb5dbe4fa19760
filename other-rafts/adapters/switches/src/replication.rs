//! The leader's side of replication, and commitment (paper, 5.3 and 5.4).

use itertools::Itertools;
use raft_driver::{Follower, Position};

use crate::bug::Bug;
use crate::log::{Entry, Payload, Servers};
use crate::node::Node;

impl Node {
    pub(crate) fn append(&mut self, payload: Payload) {
        self.push(Entry { term: self.term, payload });
        self.store_log();
        // A leader whose write fails steps down.
        if self.leads() {
            self.track_members();
            self.heartbeat();
            self.advance_commit();
        }
    }

    pub(crate) fn heartbeat(&mut self) {
        for peer in self.followers.keys().copied().collect_vec() {
            self.replicate(peer);
        }
    }

    pub(crate) fn note_match(&mut self, peer: u64, index: u64) {
        let last = self.log.last().index;
        let index = index.min(last);
        // The libraries with this bug mend the next index at every acknowledgement, so it cannot stall them.
        let mends = self.has(Bug::NextFallsToMatch);
        if let Some(known) = self.followers.get_mut(&peer).filter(|_| mends) {
            known.next_index = known.next_index.max(index + 1);
        }
        let Some(known) = self.followers.get(&peer).filter(|it| index > it.match_index) else {
            return;
        };
        let under_way = if self.pipelines(peer) { known.next_index } else { 0 };
        let next_index = under_way.max(index + 1);
        self.followers.insert(peer, Follower { match_index: index, next_index });
        self.open_window(peer, index);
        self.advance_commit();
        // The commit may have ended the leadership, removed the peer, or sent it more.
        if self.leads() && self.log.last().index == last && self.followers.contains_key(&peer) {
            if next_index <= last {
                self.replicate(peer);
            }
            self.hand_over_to(peer);
        }
    }

    pub(crate) fn back_off(&mut self, peer: u64, index: u64, hint: Option<Position>) {
        let Some(&Follower { match_index, next_index }) = self.followers.get(&peer) else { return };
        let prev = if self.has(Bug::LateRefusalObeyed) {
            next_index.saturating_sub(2)
        } else if self.has(Bug::NextFallsToMatch)
            && !self.pipelines(peer)
            && index + 1 == next_index
        {
            hint.map_or(index - 1, |hint| hint.index)
        } else if index <= match_index {
            return;
        } else if self.pipelines(peer) {
            self.close_window(peer);
            match_index
        } else if index + 1 == next_index {
            hint.map_or(index - 1, |hint| hint.index).max(match_index)
        } else {
            return;
        };
        if prev + 1 < next_index {
            self.followers.insert(peer, Follower { match_index, next_index: prev + 1 });
            self.replicate(peer);
        }
    }

    /// A follower that loads a snapshot has not compared the logs, so its answer is no refusal.
    pub(crate) fn note_busy(&mut self, peer: u64, last: u64) {
        let rewinds = self.has(Bug::BusyReceiverRewinds);
        let known = self.followers.get_mut(&peer);
        if let Some(known) = known.filter(|it| rewinds && it.next_index <= last + 1) {
            known.next_index -= 1;
            assert!(known.next_index > 0, "no snapshot fits the peer");
        }
    }

    pub(crate) fn advance_commit(&mut self) {
        // A majority does not protect an entry of an older term (paper, Figure 8).
        let counts = |index| self.log.term_at(index) == Some(self.term) || self.has(Bug::Figure8);
        let mut open = (self.commit + 1..=self.log.last().index).rev();
        if let Some(index) = open.find(|index| counts(*index) && self.is_on_quorum(*index)) {
            self.commit_up_to(index);
            self.continue_change();
        }
    }

    fn is_on_quorum(&self, index: u64) -> bool {
        let followers = self.followers.iter().filter(|(_, known)| known.match_index >= index);
        let own = (index <= self.stored()).then_some(self.id);
        let holders: Servers = followers.map(|(peer, _)| *peer).chain(own).collect();
        let members = &self.config.members;
        if self.has(Bug::RemovedLeaderCounts) && !self.is_voter() {
            return 2 * (members.voters.intersection(&holders).count() + 1) > members.voters.len();
        }
        members.is_quorum(&holders)
    }
}
