//! Properties as closures: in random runs of hundreds of actions, and in every order of a few.

mod any_network;
mod assumptions;
mod clients;
mod configurations;
mod coverage;
mod environment;
mod failures;
mod guided;
mod history;
mod mutants;
mod random;
mod search;
mod shrinking;
mod stored;
mod tutorial;

use std::panic::{AssertUnwindSafe, catch_unwind};

use proptest::strategy::Strategy;
use raft_proptest::raft_core::Index;
use raft_proptest::random_runs::{Schedule, schedules};
use raft_proptest::{Cluster, Property, TestCaseResult, prop_assert};

const TINY: &str = "servers = 2\nbounds = { terms = 1, commands = 0, crashes = 0 }";

fn anything() -> Property {
    Property::of_states(|_| Ok(())).regressions(None)
}

/// Schedules for three to five servers, of which some may join later.
fn mixed_schedules() -> impl Strategy<Value = Schedule> {
    schedules(proptest::sample::select(&[(3, 0), (4, 1), (5, 0), (5, 2)][..]))
}

/// Returns the message of a check that has to fail.
fn failure<T>(check: impl FnOnce() -> T) -> String {
    let panic = catch_unwind(AssertUnwindSafe(check)).err().expect("the check has passed");
    panic
        .downcast::<String>()
        .map_or_else(|it| (*it.downcast::<&str>().unwrap()).to_owned(), |it| *it)
}

/// False: a stale leader need not know that it was deposed.
fn one_leader(cluster: &Cluster) -> TestCaseResult {
    prop_assert!(cluster.nodes().filter(|it| it.is_leader()).count() <= 1, "two leaders");
    Ok(())
}

/// False, as `specs/invariants/false/stale-leader-lacks-entry.toml` shows in 17 steps.
fn leaders_have_committed_entries(cluster: &Cluster) -> TestCaseResult {
    for leader in cluster.nodes().filter(|it| it.is_leader()) {
        for other in cluster.nodes() {
            for index in (leader.log.base().index.0 + 1..=other.commit_index.0).map(Index) {
                let older = other.log.entry(index).filter(|it| it.term < leader.current_term);
                prop_assert!(older.is_none() || leader.log.entry(index) == older);
            }
        }
    }
    Ok(())
}
