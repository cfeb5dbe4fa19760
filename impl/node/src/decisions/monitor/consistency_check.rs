//! The consistency check: a comparison of the servers' states.
//!
//! Equal states are written as equal bytes. So the leader names an index, and each server computes a digest of the
//! snapshot that it would take at that index. A state may leave the [`Order`] of its lists out of the digest. That is
//! compared apart, and a difference takes no server out of service.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core::{Index, Membership, NodeId};

use crate::messages::digest::Digest;
use crate::types::Order;

/// The pause between two regular comparisons, as a multiple of the time that reading the state takes, and its limits.
const PAUSE_FACTOR: u32 = 100;
const SHORTEST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(20_000);

/// Returns the pause after a regular comparison for which reading the state has taken this long.
pub(crate) fn pause_after(reading: Duration) -> Duration {
    reading.saturating_mul(PAUSE_FACTOR).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}

/// The digests of all members at one index.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Comparison {
    /// The index.
    pub index: Index,
    /// The digest of each member.
    pub digests: BTreeMap<NodeId, Digest>,
    /// The digest that a majority of the voters has.
    pub agreed: Option<Digest>,
}

impl Comparison {
    pub(crate) fn new(
        index: Index,
        digests: BTreeMap<NodeId, Digest>,
        members: &Membership,
    ) -> Comparison {
        let mut known = digests.values().filter(|digest| matches!(digest, Digest::Known { .. }));
        let agreed = known
            .find(|digest| members.has_majority(|id| digests.get(&id) == Some(digest)))
            .copied();
        Comparison { index, digests, agreed }
    }

    /// Returns whether no server is working on its digest any more.
    pub fn is_complete(&self) -> bool {
        self.digests.values().all(|digest| *digest != Digest::Pending)
    }

    /// Returns the servers whose state is not that of the majority. Without a majority, nobody can tell who is
    /// right: then these are all servers whose state differs from another one.
    pub fn differing(&self) -> BTreeSet<NodeId> {
        let known =
            || self.digests.iter().filter(|(_, digest)| matches!(digest, Digest::Known { .. }));
        let differs = |digest: &Digest| match self.agreed {
            Some(agreed) => *digest != agreed,
            None => self.is_complete() && known().any(|(_, other)| other != digest),
        };
        known().filter(|(_, digest)| differs(digest)).map(|(id, _)| *id).collect()
    }

    /// Returns the servers whose state differs from another one in its order alone, unless a majority has that order.
    pub(crate) fn reordered(
        &self,
        order: impl Fn(NodeId) -> Option<Order>,
        members: &Membership,
    ) -> BTreeSet<NodeId> {
        let digest = |id| self.digests.get(&id).filter(|it| matches!(it, Digest::Known { .. }));
        let state = |id| digest(id).zip(order(id));
        let servers = || self.digests.keys().copied();
        let is_reordered = |own: (&Digest, Order)| {
            servers().filter_map(state).any(|other| other.0 == own.0 && other.1.contradicts(own.1))
                && !members.has_majority(|id| state(id) == Some(own))
        };
        servers().filter(|id| state(*id).is_some_and(is_reordered)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_says_who_differs_and_without_one_all_who_disagree_do() {
        let differing = |digests: [Digest; 3]| -> Vec<u64> {
            let members = Membership::of_voters((1..=3).map(NodeId).collect());
            let comparison =
                Comparison::new(Index(9), (1..).map(NodeId).zip(digests).collect(), &members);
            comparison.differing().into_iter().map(|id| id.0).collect()
        };
        let [a, b] = [1, 2].map(|checksum| Digest::Known { length: 1, checksum });
        assert_eq!(differing([b, a, a]), [1]);
        assert_eq!(differing([a, b, Digest::Missing]), [1, 2]);
        assert!(differing([a, b, Digest::Pending]).is_empty(), "the third one will decide");
        assert!(differing([a, Digest::Missing, Digest::Missing]).is_empty());
    }
}
