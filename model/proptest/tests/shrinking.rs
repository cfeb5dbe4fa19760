//! How short the runs are that a user has to read. Shrinking finds a local minimum, so the seeds are fixed.

use proptest::strategy::Just;
use proptest::test_runner::{Config, RngSeed};
use raft_checker::runs::lenient::Test;
use raft_core::Paper;
use raft_proptest::{Cluster, search};

/// Returns the number of steps of the shrunk run in which a false property of three servers fails.
fn steps(seed: u64, holds: fn(&Cluster) -> bool) -> usize {
    let config = Config { cases: 256, rng_seed: RngSeed::Fixed(seed), ..Config::default() };
    let condition = |cluster: &Cluster| holds(cluster).then_some(()).ok_or_else(String::new);
    let test = Test { protocol: &Paper, condition: &condition };
    search::counterexample(config, &search::schedules(Just((3, 0))), test).unwrap().actions.len()
}

#[test]
fn a_crash_is_shown_without_the_steps_whose_results_it_kept() {
    for seed in 0..100 {
        assert_eq!(steps(seed, |cluster| cluster.nodes().count() == 3), 1, "seed {seed}");
    }
}

#[test]
fn two_leaders_are_shown_in_at_most_twenty_steps() {
    for seed in 0..5 {
        let steps = steps(seed, |cluster| cluster.nodes().filter(|it| it.is_leader()).count() <= 1);
        assert!((6..=20).contains(&steps), "seed {seed}: {steps} steps");
    }
}
