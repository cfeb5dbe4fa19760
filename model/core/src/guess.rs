//! What a leader only guesses: where to send next, at which pace, and who has answered lately.
//!
//! Safety depends on none of this, and the model checker shows that by giving each guess every value before every step.
//! It can afford to because most steps read few guesses, and a [`Watcher`] tells it which. Only the checker sets one. A
//! watcher returns nothing, so it cannot influence a step.

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::panic::RefUnwindSafe;

use serde::{Deserialize, Serialize, Serializer};

use crate::types::NodeId;

/// A value that behaves like a plain `T`: read it with `*`, and make one with `into`. Every way to the value is through
/// [`Deref`], so no handler can read it unnoticed.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(transparent)]
pub struct Guess<T> {
    value: T,
    #[serde(skip)]
    watcher: Option<&'static dyn Watcher>,
}

/// Is told when a [`Guess`], or a copy of it, is read.
pub trait Watcher: Sync + RefUnwindSafe {
    /// Notes a read.
    fn note_read(&self);
}

impl<T> Guess<T> {
    /// Returns a guess that reports its reads.
    pub fn watched(value: T, watcher: &'static dyn Watcher) -> Guess<T> {
        Guess { value, watcher: Some(watcher) }
    }
}

impl Guess<BTreeSet<NodeId>> {
    /// Adds a server. That reveals nothing about the set, so it is no read.
    pub fn insert(&mut self, id: NodeId) {
        self.value.insert(id);
    }
}

impl<T> From<T> for Guess<T> {
    fn from(value: T) -> Guess<T> {
        Guess { value, watcher: None }
    }
}

impl<T> Deref for Guess<T> {
    type Target = T;

    fn deref(&self) -> &T {
        if let Some(watcher) = self.watcher {
            watcher.note_read();
        }
        &self.value
    }
}

impl<T> DerefMut for Guess<T> {
    fn deref_mut(&mut self) -> &mut T {
        let _: &T = self;
        &mut self.value
    }
}

impl<T: PartialEq> PartialEq for Guess<T> {
    fn eq(&self, other: &Guess<T>) -> bool {
        **self == **other
    }
}

impl<T: PartialEq> PartialEq<T> for Guess<T> {
    fn eq(&self, other: &T) -> bool {
        **self == *other
    }
}

impl<T: Eq> Eq for Guess<T> {}

impl<T: Hash> Hash for Guess<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        T::hash(self, hasher);
    }
}

impl<T: fmt::Debug> fmt::Debug for Guess<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, out)
    }
}

impl<T: Serialize> Serialize for Guess<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        T::serialize(self, serializer)
    }
}
