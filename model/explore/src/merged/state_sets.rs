//! Interned sets of server states. Many cells share the same few sets, so unions and renamings of sets are memoized.

use std::hash::BuildHasher as _;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use itertools::Itertools as _;
use rustc_hash::FxBuildHasher;

use super::group::Renaming;
use super::local_steps::State;
use crate::concurrent_map::ConcurrentMap;
use crate::intern::{Interner, pair};

/// The id of an interned set. Id 0 is the empty set.
pub(super) type SetId = u32;

/// Small subsets of a set of states. The property checks use these representatives instead of the whole set.
pub(super) struct Cover {
    /// States that together cover every pairwise and every single feature that occurs in the set.
    pub(super) single: Vec<State>,
    /// One representative state for each distinct pairwise feature.
    pub(super) pairwise: Vec<State>,
    /// One representative state for each distinct view.
    pub(super) views: Vec<State>,
}

struct Set {
    /// In ascending order.
    states: Box<[State]>,
    cover: OnceLock<Box<Cover>>,
}

pub(super) struct StateSets {
    sets: Interner<Set>,
    unions: ConcurrentMap,
    renamed: ConcurrentMap,
    members: AtomicUsize,
}

impl StateSets {
    pub(super) fn new() -> StateSets {
        let (unions, renamed) = (ConcurrentMap::new(), ConcurrentMap::new());
        let sets =
            StateSets { sets: Interner::new(), unions, renamed, members: AtomicUsize::new(0) };
        assert_eq!(sets.of_sorted(&[]), 0);
        sets
    }

    /// Sorts and deduplicates `states` in place, and returns the id of that set.
    pub(super) fn of(&self, states: &mut Vec<State>) -> SetId {
        states.sort_unstable();
        states.dedup();
        self.of_sorted(states)
    }

    pub(super) fn of_sorted(&self, states: &[State]) -> SetId {
        let make = || {
            self.members.fetch_add(states.len(), Relaxed);
            Set { states: states.into(), cover: OnceLock::new() }
        };
        self.sets.intern(FxBuildHasher.hash_one(states), |it| *it.states == *states, make)
    }

    #[inline]
    pub(super) fn get(&self, id: SetId) -> &[State] {
        &self.sets.get(id).states
    }

    pub(super) fn cover(&self, id: SetId, compute: impl FnOnce(&[State]) -> Cover) -> &Cover {
        let set = self.sets.get(id);
        set.cover.get_or_init(|| Box::new(compute(&set.states)))
    }

    #[inline]
    pub(super) fn union(&self, a: SetId, b: SetId) -> SetId {
        let (a, b) = (a.min(b), a.max(b));
        if a == 0 || a == b {
            return b;
        }
        self.unions.get_or_compute(pair(a, b), || {
            let merged = self.get(a).iter().merge(self.get(b)).copied().dedup();
            self.of_sorted(&merged.collect_vec())
        })
    }

    /// Applies a renaming to every state of a set. `rename` must apply that renaming to a single state.
    #[inline]
    pub(super) fn renamed(
        &self,
        id: SetId,
        renaming: Renaming,
        rename: impl Fn(State) -> State,
    ) -> SetId {
        if renaming == 0 {
            return id;
        }
        self.renamed.get_or_compute(pair(id, renaming.into()), || {
            self.of(&mut self.get(id).iter().copied().map(rename).collect())
        })
    }

    /// Returns roughly the memory that the sets and their caches take, in bytes.
    pub(super) fn bytes(&self) -> usize {
        4 * self.members.load(Relaxed)
            + 100 * self.sets.count()
            + 24 * (self.unions.count() + self.renamed.count())
    }

    pub(super) fn free_old_maps(&mut self) {
        self.sets.free_old_maps();
        self.unions.free_old();
        self.renamed.free_old();
    }
}
