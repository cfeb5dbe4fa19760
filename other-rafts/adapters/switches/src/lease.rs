//! Reads by a lease (thesis, 6.4.1). A server that has heard a leader helps no candidate for the shortest election
//! timeout, also if it restarts or sees a later term meanwhile.

use itertools::Itertools;

use crate::clock::SHORTEST_TIMEOUT;
use crate::message::Body;
use crate::node::Node;
use crate::parts::Lease;

/// By how many percent a follower's clock may run faster than its leader's.
pub(crate) const DRIFT: u16 = 10;

/// By the leader's clock, a follower keeps its promise for at least this time.
const DURATION: u64 = SHORTEST_TIMEOUT as u64 * 100 / (100 + DRIFT as u64);

impl Node {
    pub(crate) fn age_lease(&mut self, ms: u64) {
        if self.switches.lease && self.leads() {
            self.lease.now += ms;
        }
    }

    pub(crate) fn renew_lease(&mut self) {
        if self.switches.lease {
            for peer in self.followers.keys().copied().collect_vec() {
                self.send(peer, Body::AskLease { at: self.lease.now });
            }
        }
    }

    pub(crate) fn note_lease(&mut self, peer: u64, at: u64) {
        let granted = self.lease.granted.entry(peer).or_default();
        *granted = at.max(*granted);
    }

    pub(crate) fn has_lease(&self) -> bool {
        let Lease { now, granted, is_void } = &self.lease;
        let backers = granted.iter().filter(|(_, at)| *now < *at + DURATION).map(|(peer, _)| *peer);
        self.switches.lease
            && !is_void
            && self.config.members.is_quorum(&backers.chain([self.id]).collect())
    }
}
