//! Interns values: assigns consecutive ids in order of first appearance, so that a search handles small integers.

use std::borrow::Borrow;
use std::hash::{BuildHasher as _, Hash};
use std::ops::Index;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

const CHUNK: usize = 1 << 16;

pub(crate) struct Interner<T> {
    /// The values, in chunks of [`CHUNK`]. A single vector would temporarily need twice its memory when it reallocates,
    /// and could exceed a memory limit.
    values: Vec<Vec<T>>,
    /// Pairs of an id and 32 bits of its value's hash. Storing the hash lets the table grow without rehashing the
    /// values.
    ids: HashTable<(u32, u32)>,
}

fn short_hash(key: &(impl Hash + ?Sized)) -> u32 {
    (FxBuildHasher.hash_one(key) >> 32) as u32
}

/// The hash table uses both the lowest and the highest bits of a 64-bit hash, so this fills both halves.
fn spread(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

impl<T> Default for Interner<T> {
    fn default() -> Interner<T> {
        Interner { values: Vec::new(), ids: HashTable::new() }
    }
}

impl<T> Interner<T> {
    /// Returns the id of the value that equals `key`. If no such value is interned yet, `make` creates it.
    pub(crate) fn intern<K: Eq + Hash + ?Sized>(&mut self, key: &K, make: impl FnOnce() -> T) -> u32
    where
        T: Borrow<K>,
    {
        let hash = short_hash(key);
        self.find_hashed(hash, key).unwrap_or_else(|| self.push(hash, make()))
    }

    /// Returns the id of a value, and stores a clone of the value if it is new.
    pub(crate) fn id(&mut self, value: &T) -> u32
    where
        T: Clone + Eq + Hash,
    {
        self.intern(value, || value.clone())
    }

    /// Returns the id of a value, and stores the value if it is new.
    pub(crate) fn add(&mut self, value: T) -> u32
    where
        T: Eq + Hash,
    {
        let hash = short_hash(&value);
        self.find_hashed(hash, &value).unwrap_or_else(|| self.push(hash, value))
    }

    pub(crate) fn find(&self, value: &T) -> Option<u32>
    where
        T: Eq + Hash,
    {
        self.find_hashed(short_hash(value), value)
    }

    fn find_hashed<K: Eq + ?Sized>(&self, hash: u32, key: &K) -> Option<u32>
    where
        T: Borrow<K>,
    {
        let is_key = |&(id, other): &(u32, u32)| other == hash && self[id].borrow() == key;
        self.ids.find(spread(hash), is_key).map(|(id, _)| *id)
    }

    fn push(&mut self, hash: u32, value: T) -> u32 {
        let count = self.ids.len();
        let id = u32::try_from(count).expect("memory ends before the ids do");
        self.ids.insert_unique(spread(hash), (id, hash), |(_, hash)| spread(*hash));
        self.values.resize_with(count / CHUNK + 1, Vec::new);
        self.values[count / CHUNK].push(value);
        id
    }

    /// Returns the values in the order of their ids.
    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.values.iter().flatten()
    }

    pub(crate) fn into_values(self) -> impl Iterator<Item = T> {
        self.values.into_iter().flatten()
    }

    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }
}

impl<T> Index<u32> for Interner<T> {
    type Output = T;

    fn index(&self, id: u32) -> &T {
        &self.values[id as usize / CHUNK][id as usize % CHUNK]
    }
}
