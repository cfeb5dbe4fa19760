//! Sharing between states. A few thousand states of one server combine into millions of states of a cluster, so a model
//! hashes each of them once, and computes each of their steps once.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use foldhash::{fast, quality};

/// The number of results after which the cache starts again.
const MAX_CACHED: usize = 1 << 20;

/// An immutable value that is cloned, hashed and compared by its fingerprint, as stateright compares states.
#[derive(Clone, Debug)]
pub(crate) struct Shared<T>(u64, Arc<T>);

impl<T: Clone + Hash> Shared<T> {
    pub(crate) fn new(value: T) -> Shared<T> {
        Shared(fingerprint(&value), Arc::new(value))
    }

    pub(crate) fn with(&self, change: impl FnOnce(&mut T)) -> Shared<T> {
        let mut value = T::clone(self);
        change(&mut value);
        Shared::new(value)
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.1
    }
}

impl<T> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.hash(hasher);
    }
}

impl<T> PartialEq for Shared<T> {
    fn eq(&self, other: &Shared<T>) -> bool {
        self.0 == other.0
    }
}

impl<T> Eq for Shared<T> {}

pub(crate) fn fingerprint(value: &impl Hash) -> u64 {
    quality::FixedState::default().hash_one(value)
}

thread_local! {
    static KEY_PAIRS: Cell<u64> = const { Cell::new(0) };
}

/// Returns the number of pairs of keys that have been in this thread's cache together. Each pair could have collided.
pub(crate) fn key_pairs() -> u64 {
    KEY_PAIRS.get()
}

/// Returns the result of a pure function. The key has to contain the function's name and all of its arguments.
pub(crate) fn cached<T: Clone + 'static>(key: impl Hash, compute: impl FnOnce() -> T) -> T {
    thread_local! {
        static RESULTS: RefCell<HashMap<u64, Box<dyn Any>, fast::FixedState>> = RefCell::default();
    }
    let key = fingerprint(&key);
    if let Some(result) = RESULTS.with_borrow(|it| it.get(&key)?.downcast_ref().cloned()) {
        return result;
    }
    let result = compute();
    RESULTS.with_borrow_mut(|results| {
        if results.len() >= MAX_CACHED {
            results.clear();
        }
        KEY_PAIRS.set(KEY_PAIRS.get() + results.len() as u64);
        results.insert(key, Box::new(result.clone()));
    });
    result
}
