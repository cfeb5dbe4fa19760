//! Random schedules break nothing, and they reach every witness.

use std::collections::BTreeSet;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, TestRunner};
use raft_checker::runs::lenient::Test;
use raft_core::Paper;
use raft_proptest::shrink::shrink;
use raft_proptest::{random_runs, report};
use raft_testing::by_tier;
use raft_view::properties::Witness;

use crate::mixed_schedules;

/// The schedules differ every time. The environment variables `PROPTEST_CASES` and
/// `PROPTEST_RNG_SEED` set their number (eight for each case of the full sweep: a run takes a millisecond) and the
/// seed.
#[test]
fn figure_3_holds_under_random_schedules() {
    let mut config = Config::default();
    config.cases = by_tier([config.cases.div_ceil(4), config.cases, config.cases * 8]);
    if let Err(run) = random_runs::run(config, &mixed_schedules(), Test::of(&Paper)) {
        panic!("{}", report::describe(&shrink(*run, &|_| true)));
    }
}

/// The same schedules every time, so that the test above cannot become vacuous unnoticed.
#[test]
fn random_schedules_reach_every_witness() {
    let mut runner = TestRunner::deterministic();
    let mut missing: BTreeSet<Witness> = Witness::ALL.into_iter().collect();
    let mut decided = 0;
    for _ in 0..100 {
        let run = mixed_schedules().new_tree(&mut runner).unwrap().current().run(Test::of(&Paper));
        missing.retain(|witness| !run.witnessed.contains(*witness));
        decided += run.cluster.history.decided.len();
    }
    assert!(missing.is_empty(), "never reached: {missing:?}");
    assert!(decided > 500, "100 runs have committed only {decided} entries");
}
