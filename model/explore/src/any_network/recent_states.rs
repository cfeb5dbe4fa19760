//! A direct-mapped cache of the states that a thread has reached last.
//!
//! Steps of different servers lead to the same state in either order. So about half of all steps lead
//! to a state that was reached shortly before. Such a state need not be compared with the kept ones
//! again: one of them subsumes it.

use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use super::state::State;

/// A state at each place that was used; a hash decides on the place.
pub(crate) struct RecentStates(Box<[Option<State>]>);

/// The number of places. So many states fit into the cache of a processor core.
const PLACES: usize = 1 << 14;

impl RecentStates {
    pub(crate) fn new() -> RecentStates {
        RecentStates(vec![None; PLACES].into())
    }

    /// Returns whether a state is among the recent ones. Adds it, in the place of an older one, if it is
    /// not.
    #[inline]
    pub(crate) fn has_or_add(&mut self, state: &State) -> bool {
        let hash = FxBuildHasher.hash_one(state);
        let place = usize::try_from(hash % PLACES as u64).unwrap_or(0);
        self.0[place].replace(*state).is_some_and(|recent| recent == *state)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_is_recent_until_another_one_takes_its_place() {
        let mut recent = RecentStates::new();
        let first = State { inboxes: [0; 5], used: 1, history: 2 };
        assert!(!recent.has_or_add(&first) && recent.has_or_add(&first));
        // So many states take every place several times.
        for number in 3..100_000 {
            for state in [
                State { inboxes: [number; 5], ..first },
                State { used: number, ..first },
                State { history: number, ..first },
            ] {
                assert!(!recent.has_or_add(&state), "{state:?}");
            }
        }
        assert!(!recent.has_or_add(&first));
    }
}
