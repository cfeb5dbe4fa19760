//! What the default random runs find, and how short the runs are that a user has to read. Shrinking finds a local
//! minimum, so the seeds are fixed.

use proptest::strategy::Just;
use proptest::test_runner::{Config, RngSeed};
use raft_checker::runs::lenient::{Condition, Marks, Objection, Test};
use raft_core::Paper;
use raft_proptest::random_runs::{self, schedules};
use raft_proptest::shrink::shrink;
use raft_proptest::{Cluster, TestCaseResult, prop_assert_eq};

use crate::{leaders_have_committed_entries, one_leader};

/// Returns the number of steps of the shrunk run in which a false property of three servers fails.
fn steps(seed: u64, holds: fn(&Cluster) -> TestCaseResult) -> Option<usize> {
    let config = Config { cases: 256, rng_seed: RngSeed::Fixed(seed), ..Config::default() };
    let holds = |cluster: &Cluster| {
        holds(cluster).map(|()| Marks::default()).map_err(|it| Objection::Fails(it.to_string()))
    };
    let test = Test { condition: Condition::OfStates(&holds), ..Test::of(&Paper) };
    let run = random_runs::run(config, &schedules(Just((3, 0))), test).err()?;
    Some(shrink(*run, &|_| true).actions.len())
}

#[test]
#[ignore = "merge: hundreds of random runs"]
fn a_crash_is_shown_without_the_steps_whose_results_it_kept() {
    for seed in 0..100 {
        let all_are_up = |cluster: &Cluster| {
            prop_assert_eq!(cluster.nodes().count(), 3);
            Ok(())
        };
        assert_eq!(steps(seed, all_are_up), Some(1), "seed {seed}");
    }
}

#[test]
fn two_leaders_are_shown_in_at_most_twenty_steps() {
    for seed in 0..5 {
        let steps = steps(seed, one_leader).unwrap();
        assert!((6..=20).contains(&steps), "seed {seed}: {steps} steps");
    }
}

#[test]
#[ignore = "merge: ten tests"]
fn nine_of_ten_seeds_find_a_stale_leader_that_lacks_a_committed_entry() {
    let found: Vec<_> = (0..10).map(|seed| steps(seed, leaders_have_committed_entries)).collect();
    assert!(found.iter().flatten().count() >= 9, "{found:?}");
    assert!(found.iter().flatten().all(|steps| *steps <= 60), "{found:?}");
}
