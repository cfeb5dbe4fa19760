//! What `.ci/symmetry.py` puts in place of `NodeId` and of the ordered collections, to compile raft-core a second time.
//!
//! An id has only equality, and a collection of ids has no order. An operation that would reveal more is missing here, or
//! stops the compiler as soon as a step can reach it. Closures are `Fn`, so they cannot count their calls. This code never
//! runs.

use std::cmp::Ordering;
pub use std::collections::VecDeque;
use std::fmt::{self, Debug, Display, Formatter};
use std::hash::Hash;
use std::marker::PhantomData;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::types::Index;

/// It is generic so that its traits are compiled only where they are used.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Id<T>(u64, PhantomData<T>);

pub type NodeId = Id<()>;

#[derive(Clone, PartialEq, Eq)]
pub struct BTreeSet<T>(Vec<T>);

#[derive(Clone, PartialEq, Eq)]
pub struct BTreeMap<T, V>(Vec<(T, V)>);

/// Takes the place of an iterator, but has no first item.
pub struct Unordered<T>(Vec<T>);

fn refuse<T>() -> ! {
    const { assert!(size_of::<T>() == usize::MAX, "a step can tell ids apart") };
    unreachable!()
}

/// raft-core's types derive these traits for the code around it.
macro_rules! refuse_in_steps {
    ($name:ident<$($of:ident),*>) => {
        impl<$($of),*> Debug for $name<$($of),*> {
            fn fmt(&self, _: &mut Formatter<'_>) -> fmt::Result { refuse::<T>() }
        }
        impl<$($of),*> Display for $name<$($of),*> {
            fn fmt(&self, _: &mut Formatter<'_>) -> fmt::Result { refuse::<T>() }
        }
        impl<$($of),*> Hash for $name<$($of),*> {
            fn hash<H>(&self, _: &mut H) { refuse::<T>() }
        }
        impl<$($of: Eq),*> PartialOrd for $name<$($of),*> {
            fn partial_cmp(&self, _: &Self) -> Option<Ordering> { refuse::<T>() }
        }
        impl<$($of: Eq),*> Ord for $name<$($of),*> {
            fn cmp(&self, _: &Self) -> Ordering { refuse::<T>() }
        }
        impl<$($of),*> Serialize for $name<$($of),*> {
            fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> { refuse::<T>() }
        }
        impl<'de, $($of),*> Deserialize<'de> for $name<$($of),*> {
            fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> { refuse::<T>() }
        }
    };
}

refuse_in_steps!(Id<T>);
refuse_in_steps!(BTreeSet<T>);
refuse_in_steps!(BTreeMap<T, V>);

impl<T> Default for BTreeSet<T> {
    fn default() -> Self {
        BTreeSet(Vec::new())
    }
}

impl<T> From<[T; 1]> for BTreeSet<T> {
    fn from(only: [T; 1]) -> Self {
        BTreeSet(only.into())
    }
}

impl<T: Eq> BTreeSet<T> {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, item: &T) -> bool {
        self.0.contains(item)
    }

    pub fn insert(&mut self, item: T) {
        self.0.push(item);
    }

    pub fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        self.0.retain(keep);
    }

    pub fn iter(&self) -> Unordered<&T> {
        Unordered(self.0.iter().collect())
    }

    pub fn into_iter(self) -> Unordered<T> {
        Unordered(self.0)
    }

    pub fn intersection(&self, other: &Self) -> Unordered<&T> {
        self.iter().filter(|it| other.contains(it))
    }

    pub fn difference(&self, other: &Self) -> Unordered<&T> {
        self.iter().filter(|it| !other.contains(it))
    }

    pub fn is_disjoint(&self, other: &Self) -> bool {
        self.intersection(other).count() == 0
    }
}

impl<T: Eq, V> BTreeMap<T, V> {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn get(&self, key: &T) -> Option<&V> {
        self.0.iter().find_map(|(it, value)| (it == key).then_some(value))
    }

    pub fn get_mut(&mut self, key: &T) -> Option<&mut V> {
        self.0.iter_mut().find_map(|(it, value)| (it == key).then_some(value))
    }

    pub fn contains_key(&self, key: &T) -> bool {
        self.get(key).is_some()
    }

    /// The keys must differ. Otherwise the last value for a key would win.
    pub fn extend(&mut self, pairs: Unordered<(T, V)>) {
        self.0.extend(pairs.0);
    }

    pub fn retain(&mut self, keep: impl Fn(&T, &mut V) -> bool) {
        self.0.retain_mut(|(key, value)| keep(key, value));
    }

    pub fn iter(&self) -> Unordered<(&T, &V)> {
        Unordered(self.0.iter().map(|(key, value)| (key, value)).collect())
    }

    pub fn iter_mut(&mut self) -> Unordered<(&T, &mut V)> {
        Unordered(self.0.iter_mut().map(|(key, value)| (&*key, value)).collect())
    }

    pub fn values(&self) -> Unordered<&V> {
        self.iter().map(|(_, value)| value)
    }
}

impl<T> From<Option<T>> for Unordered<T> {
    fn from(item: Option<T>) -> Self {
        Unordered(Vec::from_iter(item))
    }
}

impl<'a, T: Eq> From<&'a BTreeSet<T>> for Unordered<&'a T> {
    fn from(set: &'a BTreeSet<T>) -> Self {
        set.iter()
    }
}

/// A collection that has no order either.
pub trait FromUnordered<T> {
    fn of(items: Vec<T>) -> Self;
}

impl<T> FromUnordered<T> for BTreeSet<T> {
    fn of(items: Vec<T>) -> Self {
        BTreeSet(items)
    }
}

/// As in [`BTreeMap::extend`], the keys must differ.
impl<T, V> FromUnordered<(T, V)> for BTreeMap<T, V> {
    fn of(items: Vec<(T, V)>) -> Self {
        BTreeMap(items)
    }
}

impl<T> Unordered<T> {
    pub fn filter(self, keep: impl Fn(&T) -> bool) -> Self {
        Unordered(self.0.into_iter().filter(keep).collect())
    }

    pub fn map<U>(self, change: impl Fn(T) -> U) -> Unordered<U> {
        Unordered(self.0.into_iter().map(change).collect())
    }

    pub fn chain(self, more: impl Into<Self>) -> Self {
        Unordered(self.0.into_iter().chain(more.into().0).collect())
    }

    pub fn count(self) -> usize {
        self.0.len()
    }

    pub fn collect<C: FromUnordered<T>>(self) -> C {
        C::of(self.0)
    }
}

impl<T: Copy> Unordered<&T> {
    pub fn copied(self) -> Unordered<T> {
        self.map(|it| *it)
    }
}

impl Unordered<Index> {
    pub fn max(self) -> Option<Index> {
        self.0.into_iter().max()
    }

    /// Indexes have an order of their own.
    pub fn into_sorted(mut self) -> Vec<Index> {
        self.0.sort_unstable();
        self.0
    }
}

/// A loop that can have effects. Only `broadcast.rs` gets this trait.
pub trait TrustedLoop<T> {
    fn for_each(self, turn: impl FnMut(T));
}

impl<T> TrustedLoop<T> for Unordered<T> {
    fn for_each(self, turn: impl FnMut(T)) {
        self.0.into_iter().for_each(turn);
    }
}
