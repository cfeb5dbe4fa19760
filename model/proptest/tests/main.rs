//! The plain cluster under random schedules: hundreds of actions in any order, and no bounds. (The checker explores
//! every order of a few actions.)

mod failures;
mod mutants;
mod random;
mod shrinking;
mod tutorial;

use proptest::strategy::Strategy;
use raft_proptest::search::{Schedule, schedules};

/// Schedules for three to five servers, of which some may join later.
fn mixed_schedules() -> impl Strategy<Value = Schedule> {
    schedules(proptest::sample::select(&[(3, 0), (4, 1), (5, 0), (5, 2)][..]))
}
