//! Interns values: assigns consecutive ids in order of first appearance, so that a state of the graph consists of only
//! a few integers.

use std::borrow::Borrow;
use std::hash::{BuildHasher as _, Hash};
use std::ops::Index;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use rustc_hash::FxBuildHasher;

const CHUNK: usize = 1 << 16;

pub(super) struct Interner<T> {
    /// The values, in chunks of [`CHUNK`]. A single vector would temporarily need twice its memory when it reallocates,
    /// and could exceed a memory limit.
    values: Vec<Vec<T>>,
    /// Pairs of an id and 32 bits of its value's hash. Storing the hash lets the table grow without rehashing the
    /// values.
    ids: HashTable<(u32, u32)>,
}

impl<T> Default for Interner<T> {
    fn default() -> Interner<T> {
        Interner { values: Vec::new(), ids: HashTable::new() }
    }
}

impl<T> Interner<T> {
    /// Returns the id of the value that equals `key`. If no such value is interned yet, `make` creates it.
    pub(super) fn intern<K: Eq + Hash + ?Sized>(&mut self, key: &K, make: impl FnOnce() -> T) -> u32
    where
        T: Borrow<K>,
    {
        let Interner { values, ids } = self;
        let hash = (FxBuildHasher.hash_one(key) >> 32) as u32;
        // The hash table uses both the lowest and the highest bits of a 64-bit hash, so fill both halves.
        let spread = |hash: u32| u64::from(hash) << 32 | u64::from(hash);
        let is_key = |&(id, other): &(u32, u32)| {
            other == hash && values[id as usize / CHUNK][id as usize % CHUNK].borrow() == key
        };
        let count = ids.len();
        match ids.entry(spread(hash), is_key, |(_, hash)| spread(*hash)) {
            Entry::Occupied(known) => known.get().0,
            Entry::Vacant(free) => {
                let id = u32::try_from(count).expect("the limit on states is far lower");
                free.insert((id, hash));
                values.resize_with(count / CHUNK + 1, Vec::new);
                values[count / CHUNK].push(make());
                id
            }
        }
    }

    /// Returns the id of a value, and stores a clone of the value if it is new.
    pub(super) fn id(&mut self, value: &T) -> u32
    where
        T: Clone + Eq + Hash,
    {
        self.intern(value, || value.clone())
    }

    pub(super) fn len(&self) -> usize {
        self.ids.len()
    }
}

impl<T> Index<u32> for Interner<T> {
    type Output = T;

    fn index(&self, id: u32) -> &T {
        &self.values[id as usize / CHUNK][id as usize % CHUNK]
    }
}
