//! Numbers for sets of messages. Every distinct set is stored once, and every union is computed
//! once.
//!
//! A set holds the messages to one receiver. A search has few distinct sets, which its states
//! share.

use itertools::{EitherOrBoth, Itertools};
use serde::{Deserialize, Serialize};

use crate::concurrent_map::ConcurrentMap;
use crate::hash::mix;
use crate::intern::{Interner, pair};

/// The number of a message.
pub(crate) type MessageId = u32;

/// The number of a set.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize,
)]
pub(crate) struct SetId(pub(crate) u32);

impl SetId {
    /// The set without messages.
    pub(crate) const EMPTY: SetId = SetId(0);
}

pub(crate) struct MessageSets {
    sets: Interner<KnownSet>,
    unions: ConcurrentMap,
}

struct KnownSet {
    /// The messages in ascending order of their numbers.
    messages: Box<[MessageId]>,
    /// A Bloom filter of the messages: each message sets one bit, which other messages may share. If a set has a bit
    /// that another set lacks, it is not a subset of that set. This decides most comparisons.
    signature: u64,
    /// A hash of the contents of the messages. It does not depend on their numbers.
    hash: u64,
}

impl MessageSets {
    pub(crate) fn new() -> MessageSets {
        let sets = MessageSets { sets: Interner::new(), unions: ConcurrentMap::new() };
        let empty = sets.of(Vec::new(), |_| 0);
        assert_eq!(empty, SetId::EMPTY, "the first set has the number 0");
        sets
    }

    pub(crate) fn of(
        &self,
        mut messages: Vec<MessageId>,
        message_hash: impl Fn(MessageId) -> u64,
    ) -> SetId {
        messages.sort_unstable();
        messages.dedup();
        let hashes = messages.iter().map(|id| mix(message_hash(*id)));
        let hash = hashes.fold(0, u64::wrapping_add);
        self.intern(&messages, hash)
    }

    /// Returns the set of these messages, which are in ascending order.
    #[inline]
    fn intern(&self, messages: &[MessageId], hash: u64) -> SetId {
        let same = |known: &KnownSet| *known.messages == *messages;
        SetId(self.sets.intern(hash, same, || KnownSet {
            signature: messages.iter().fold(0, |bits, id| bits | 1 << (id % 64)),
            messages: messages.into(),
            hash,
        }))
    }

    pub(crate) fn free_old_maps(&mut self) {
        self.sets.free_old_maps();
        self.unions.free_old();
    }

    #[inline]
    pub(crate) fn messages(&self, id: SetId) -> &[MessageId] {
        &self.sets.get(id.0).messages
    }

    #[inline]
    pub(crate) fn hash(&self, id: SetId) -> u64 {
        self.sets.get(id.0).hash
    }

    /// Returns the union of two sets, and remembers it.
    pub(crate) fn union(
        &self,
        a: SetId,
        b: SetId,
        message_hash: impl Fn(MessageId) -> u64,
    ) -> SetId {
        let (a, b) = (a.min(b), a.max(b));
        if a == b || a == SetId::EMPTY {
            return b;
        }
        SetId(self.unions.get_or_compute(pair(a.0, b.0), || self.merge(a, b, message_hash).0))
    }

    /// Returns the union of two sets. It is for callers that remember the result themselves.
    pub(crate) fn merge(
        &self,
        a: SetId,
        b: SetId,
        message_hash: impl Fn(MessageId) -> u64,
    ) -> SetId {
        let (a, b) = (self.sets.get(a.0), self.sets.get(b.0));
        let mut messages = Vec::with_capacity(a.messages.len() + b.messages.len());
        let mut hash = a.hash;
        for message in a.messages.iter().merge_join_by(&b.messages, Ord::cmp) {
            if let EitherOrBoth::Right(new) = message {
                hash = hash.wrapping_add(mix(message_hash(*new)));
            }
            messages.push(*message.into_left());
        }
        self.intern(&messages, hash)
    }

    /// Returns whether every message of `a` is in `b`.
    #[inline]
    pub(crate) fn is_subset(&self, a: SetId, b: SetId) -> bool {
        if a == b || a == SetId::EMPTY {
            return true;
        }
        let (a, b) = (self.sets.get(a.0), self.sets.get(b.0));
        if a.messages.len() >= b.messages.len() || a.signature & !b.signature != 0 {
            return false;
        }
        let mut rest = b.messages.iter();
        a.messages.iter().all(|message| rest.find(|other| *other >= message) == Some(message))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quickcheck::{Gen, QuickCheck};

    use super::*;

    /// Numbers that differ by 64 share a bit of the signature.
    #[test]
    fn sets_behave_as_sets_do() {
        #[expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]
        fn law(a: BTreeSet<u8>, b: BTreeSet<u8>) -> bool {
            let sets = MessageSets::new();
            let hash = |id: MessageId| u64::from(id);
            let of = |set: &BTreeSet<u8>| {
                sets.of(set.iter().map(|id| MessageId::from(*id)).collect(), hash)
            };
            let (all, both) =
                (a.union(&b).copied().collect(), a.intersection(&b).copied().collect());
            let larger = |set: &BTreeSet<u8>| sets.is_subset(of(set), of(&all));
            sets.union(of(&a), of(&b), hash) == of(&all)
                && sets.is_subset(of(&a), of(&b)) == a.is_subset(&b)
                && larger(&a)
                && larger(&both)
                && sets.is_subset(of(&all), of(&a)) == (all == a)
                && sets.is_subset(of(&a), of(&both)) == (both == a)
                && sets.merge(of(&a), of(&b), hash) == of(&all)
        }
        QuickCheck::new()
            .rng(Gen::from_size_and_seed(100, raft_testing::seed()))
            .quickcheck(law as fn(_, _) -> _);
    }

    #[test]
    fn one_message_more_is_not_part_of_a_larger_set_that_lacks_it() {
        let sets = MessageSets::new();
        let of = |messages: &[MessageId]| sets.of(messages.to_vec(), u64::from);
        // 65 has the bit of 1.
        assert!(!sets.is_subset(of(&[2, 65]), of(&[1, 2, 3])));
        assert!(!sets.is_subset(of(&[1, 2]), of(&[2, 3, 65])));
        assert!(sets.is_subset(of(&[2, 65]), of(&[1, 2, 65])));
    }
}
