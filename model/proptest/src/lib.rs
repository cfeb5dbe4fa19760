//! Property-based tests of raft-core: [`check_runs`] checks your property in every state of random runs of a cluster.
//! `docs/regression-tests.md` is the tutorial.

mod panics;
#[doc(hidden)]
pub mod report;
#[doc(hidden)]
pub mod search;

use std::hash::{BuildHasher as _, RandomState};

use proptest::strategy::Just;
pub use proptest::test_runner::TestCaseResult;
use proptest::test_runner::{Config, RngSeed, TestCaseError};
pub use proptest::{prop_assert, prop_assert_eq, prop_assert_ne};
pub use raft_checker::cluster::Cluster;
use raft_checker::runs::lenient::Test;
use raft_core::Paper;

/// As many as the model checker supports, so that every saved trace can be kept.
const MOST_SERVERS: u64 = 5;

/// Checks a property in every state of random runs of a cluster with this many servers, beside the built-in
/// properties such as those of the paper's Figure 3.
///
/// A run has up to about 600 steps: elections, commands, reads, snapshots, leadership transfers, membership changes,
/// crashes, and lost, duplicated or reordered messages. Slow disks, slow state machines, pre-vote and check quorum are
/// each on in half of the runs. `PROPTEST_CASES` sets the number of runs (256), and `PROPTEST_RNG_SEED` the seed. A
/// pass is a sample, not a proof.
///
/// The property fails by returning an error, as [`prop_assert!`] does, or by panicking. It must be deterministic.
/// `prop_assume!` skips one state.
///
/// ```
/// use raft_proptest::{check_runs, prop_assert};
///
/// check_runs(3, |cluster| {
///     for node in cluster.nodes() {
///         prop_assert!(node.commit_index <= node.log.last_index());
///     }
///     Ok(())
/// });
/// ```
///
/// # Panics
///
/// If a property fails. The message has the shrunk run as a table, and the seed. The run is also saved as a trace in
/// `raftcheck-traces`, below the current directory.
///
/// If `servers` is not between 1 and 5, or `PROPTEST_CASES` is 0.
#[track_caller]
pub fn check_runs(servers: u64, property: impl Fn(&Cluster) -> TestCaseResult) {
    assert!(
        (1..=MOST_SERVERS).contains(&servers),
        "expected 1 to {MOST_SERVERS} servers, not {servers}"
    );
    let condition = |cluster: &Cluster| match panics::catch(|| property(cluster))? {
        Ok(()) | Err(TestCaseError::Reject(_)) => Ok(()),
        Err(TestCaseError::Fail(reason)) => Err(reason.to_string()),
    };
    let mut config = Config::default();
    assert!(config.cases > 0, "PROPTEST_CASES is 0, so nothing would be tested");
    let seed = match config.rng_seed {
        RngSeed::Fixed(seed) => seed,
        RngSeed::Random => RandomState::new().hash_one(()) >> 32,
    };
    config.rng_seed = RngSeed::Fixed(seed);
    let test = Test { protocol: &Paper, condition: &condition };
    if let Some(run) = search::counterexample(config, &search::schedules(Just((servers, 0))), test)
    {
        panic!("{}\nTo repeat this test, set PROPTEST_RNG_SEED={seed}.", report::describe(&run));
    }
}
