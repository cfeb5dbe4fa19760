//! Remembers the tests already run for earlier configurations, so that they are not repeated.
//!
//! Configurations with the same settings have many local transitions in common. A transition is
//! tried once, and so is each pair of a transition and one that follows it.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::{Mutex, PoisonError};

use super::fault_variant::stable_hash;

/// The set of completed tests, each identified by a hash of its contents.
#[derive(Debug, Default)]
pub struct CompletedTests {
    tests: Mutex<HashSet<u64>>,
}

impl CompletedTests {
    /// Adds a test. Returns whether it is new.
    pub(super) fn add(&self, test: impl Hash) -> bool {
        self.tests.lock().unwrap_or_else(PoisonError::into_inner).insert(stable_hash(test))
    }

    /// Forgets a test that could not be run, so that a later configuration can try it.
    pub(super) fn remove(&self, test: impl Hash) {
        self.tests.lock().unwrap_or_else(PoisonError::into_inner).remove(&stable_hash(test));
    }
}
