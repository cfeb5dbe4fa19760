//! Interned sets of ids. Many cells share the same few sets, so unions are memoized.

use itertools::Itertools as _;
use rustc_hash::FxHashMap;

use crate::cluster::interner::Interner;

/// The number of an interned value.
pub(super) type Id = u32;

/// The number of a set in [`Sets`].
pub(super) type SetId = u32;

pub(super) const EMPTY: SetId = 0;

/// A table that stores each distinct set once, so that equal sets have the same `SetId`.
pub(super) struct Sets {
    /// The members of each set, in ascending order.
    all: Interner<Box<[Id]>>,
    unions: FxHashMap<(SetId, SetId), SetId>,
}

impl Default for Sets {
    fn default() -> Sets {
        let mut sets = Sets { all: Interner::default(), unions: FxHashMap::default() };
        sets.of(Vec::new());
        sets
    }
}

impl Sets {
    pub(super) fn of(&mut self, mut members: Vec<Id>) -> SetId {
        members.sort_unstable();
        members.dedup();
        self.all.add(members.into())
    }

    pub(super) fn get(&self, set: SetId) -> &[Id] {
        &self.all[set]
    }

    pub(super) fn union(&mut self, a: SetId, b: SetId) -> SetId {
        let (a, b) = (a.min(b), a.max(b));
        if a == EMPTY || a == b {
            return b;
        }
        let all = &mut self.all;
        *self.unions.entry((a, b)).or_insert_with(|| {
            let members = all[a].iter().merge(&all[b]).copied().dedup().collect();
            all.add(members)
        })
    }
}

/// A set of small ids as bits, for fast tests of membership.
#[derive(Default)]
pub(super) struct Bits(Vec<u64>);

impl Bits {
    pub(super) fn of(ids: &[Id]) -> Bits {
        let mut bits = Bits::default();
        ids.iter().rev().for_each(|id| _ = bits.insert(*id));
        bits
    }

    pub(super) fn contains(&self, id: Id) -> bool {
        self.0.get(id as usize / 64).is_some_and(|word| word >> (id % 64) & 1 == 1)
    }

    /// Adds an id, and returns whether it was absent before.
    pub(super) fn insert(&mut self, id: Id) -> bool {
        let (at, bit) = (id as usize / 64, 1 << (id % 64));
        if at >= self.0.len() {
            self.0.resize(at + 1, 0);
        }
        let word = self.0[at];
        self.0[at] |= bit;
        word & bit == 0
    }

    /// Adds the ids of `other`, and returns the ids that were absent before.
    pub(super) fn absorb(&mut self, other: &Bits) -> Vec<Id> {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        let mut added = Vec::new();
        for ((first, own), other) in (0..).step_by(64).zip(&mut self.0).zip(&other.0) {
            let mut new = other & !*own;
            *own |= new;
            while new != 0 {
                added.push(first + new.trailing_zeros());
                new &= new - 1;
            }
        }
        added
    }
}
