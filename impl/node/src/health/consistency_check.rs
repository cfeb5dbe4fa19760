//! The consistency check: a comparison of the servers' states.
//!
//! Equal states are written as equal bytes. So the leader names an index, and each server computes a digest of the
//! snapshot that it would take at that index. A state may leave the [`Order`] of its lists out of the digest. That is
//! compared apart, and a difference takes no server out of service.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::time::Duration;

use raft_core::{Index, Membership, NodeId};
use serde::{Deserialize, Serialize};

use crate::state_machine::{Order, SnapshotView};
use crate::storage::rate_limit::RateLimit;

/// The pause between two regular comparisons, as a multiple of the time that reading the state takes, and its limits.
const PAUSE_FACTOR: u32 = 100;
const SHORTEST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(20_000);

/// Returns the pause after a regular comparison for which reading the state has taken this long.
pub(crate) fn pause_after(reading: Duration) -> Duration {
    reading.saturating_mul(PAUSE_FACTOR).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}

/// Identifies one comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ComparisonId {
    pub(crate) index: Index,
    /// A random number: a cluster without writes is compared at the same index each time.
    pub(crate) id: u64,
}

/// The digest of one server's state, or the reason why there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Digest {
    /// The server is working on it.
    Pending,
    /// The server is not heard, is of a release whose digests cannot be compared, or
    /// could not read its state at that index.
    Missing,
    /// The server has read its state.
    Known {
        /// The length of the snapshot, in bytes.
        length: u64,
        /// Its CRC-32.
        checksum: u32,
    },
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

/// Reads a view at the rate of a snapshot, `rate` bytes per second, as long as its digest is `wanted`.
pub(crate) fn digest(view: &dyn SnapshotView, rate: u64, wanted: &dyn Fn() -> bool) -> Digest {
    let mut out =
        Hashed { checksum: crc32fast::Hasher::new(), limit: RateLimit::new(rate), wanted };
    match view.write_canonical(&mut out) {
        Ok(()) => Digest::Known { length: out.limit.passed, checksum: out.checksum.finalize() },
        // A later comparison has begun, or the server stops. Nothing has failed.
        Err(_) if !wanted() => Digest::Missing,
        Err(error) => {
            tracing::warn!(
                %error,
                "skipping this consistency check: cannot compute the state's checksum. The server \
                 continues; if this repeats, check its disk and the state's serialization"
            );
            Digest::Missing
        }
    }
}

struct Hashed<'w> {
    checksum: crc32fast::Hasher,
    limit: RateLimit,
    wanted: &'w dyn Fn() -> bool,
}

impl Write for Hashed<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        if !(self.wanted)() {
            return Err(io::Error::other("the consistency check was cancelled"));
        }
        self.checksum.update(data);
        self.limit.passed += data.len() as u64;
        self.limit.wait();
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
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
