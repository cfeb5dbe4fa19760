//! A user's closure, and the calls that check it.

use std::hash::{BuildHasher as _, RandomState};
use std::panic::Location;
use std::path::PathBuf;
use std::sync::Arc;

use proptest::strategy::Just;
use proptest::test_runner::{Config, RngSeed, TestCaseResult};
use raft_checker::cluster::Cluster;
use raft_checker::runs::lenient::{Condition, Test};
use raft_core::Paper;
use raft_explore::MAX_SERVERS;
use raft_trace::{Action, ClusterTrace};

use crate::exhaustive::{Closure, Judge, Search};
use crate::random_runs::{self, schedules};
use crate::regressions::Regressions;
use crate::runs::{Generated, Runs};
use crate::tally::Tally;

/// A property of every state, or of every step, of a cluster of raft-core.
///
/// Its closure fails by returning an error, as [`prop_assert!`](crate::prop_assert) does, or by panicking. It must be
/// deterministic. [`prop_assume!`](crate::prop_assume) skips one state or step, and a check that skips all of them
/// fails. The built-in properties, such as those of the paper's Figure 3, are checked beside it.
///
/// A check that fails panics with a shrunk run as a table. The run is stored below `proptest-regressions`, in a
/// directory for the source file of the property, and is tried first from then on.
///
/// ```
/// use raft_proptest::{Property, prop_assert};
///
/// let property = Property::of_steps(|before, _action, after| {
///     for (old, new) in before.servers.iter().zip(&after.servers) {
///         prop_assert!(old.disk.current_term <= new.disk.current_term);
///     }
///     Ok(())
/// });
/// property.check_runs(3);
/// property.search("servers = 2\nbounds = { terms = 2, commands = 0, crashes = 1 }");
/// ```
#[derive(Clone)]
pub struct Property {
    closure: Closure,
    regressions: Regressions,
}

impl Property {
    /// Makes a property that is checked in every state, the first included.
    #[track_caller]
    pub fn of_states(
        holds: impl Fn(&Cluster) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        let regressions = Regressions::of_source(Location::caller());
        Property { closure: Closure::OfStates(Arc::new(holds)), regressions }
    }

    /// Makes a property that is checked in every step: it gets the cluster before an action, the action, and the cluster
    /// after it. A step changes at most one server, and may change nothing.
    #[track_caller]
    pub fn of_steps(
        holds: impl Fn(&Cluster, &Action, &Cluster) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        let regressions = Regressions::of_source(Location::caller());
        Property { closure: Closure::OfSteps(Arc::new(holds)), regressions }
    }

    /// Sets the directory of the stored runs. With `None`, no runs are loaded or stored.
    pub fn regressions(self, directory: Option<PathBuf>) -> Property {
        Property { regressions: Regressions::in_directory(directory), ..self }
    }

    /// Checks it in random runs of a cluster with this many servers. A pass is a sample, not a proof.
    ///
    /// A run has some hundred steps: elections, commands, reads, snapshots, leadership transfers, membership changes,
    /// crashes, partitions, and lost, duplicated or reordered messages. Slow disks, slow state machines, pre-vote and
    /// check quorum are each on in half of the runs.
    ///
    /// These variables of proptest apply: `PROPTEST_CASES` (256 runs), `PROPTEST_RNG_SEED`, `PROPTEST_RNG_ALGORITHM`,
    /// `PROPTEST_MAX_SHRINK_ITERS`, `PROPTEST_MAX_SHRINK_TIME`, `PROPTEST_DISABLE_FAILURE_PERSISTENCE`, and
    /// `PROPTEST_TIMEOUT`, which fails a run once it has ended too late. No process is forked.
    ///
    /// # Panics
    ///
    /// If a property fails, or if every state or step was skipped. If `servers` is not between 1 and 5, or
    /// `PROPTEST_CASES` is 0.
    #[track_caller]
    pub fn check_runs(&self, servers: u64) -> Runs {
        let judge = Judge::new(self.closure.clone());
        let runs = judge.with_test(|test| in_random_runs(servers, test, &self.regressions));
        judge.tally.assert_not_vacuous();
        runs
    }

    /// Checks it in every state or step of a bounded configuration, by stateright's depth-first search.
    ///
    /// `config` is the name of a built-in configuration, the path of a file, or the text of one: see
    /// `docs/configurations.md`. Its queries are ignored. The network is the bounded one. There is no symmetry
    /// reduction, so the closure may name a server.
    ///
    /// # Panics
    ///
    /// If a property fails, if every state or step was skipped, or if the bounds ask for an action that never takes
    /// effect. If the configuration is not valid, or has more than 100 million states.
    #[track_caller]
    pub fn search(&self, config: &str) -> Runs {
        let (judge, search) = (Arc::new(Judge::new(self.closure.clone())), Search::new(config));
        let is_within_bounds = |trace: &ClusterTrace| search.has_run(trace);
        let stored = judge.with_test(|test| {
            self.regressions
                .replay(test, &is_within_bounds)
                .unwrap_or_else(|report| panic!("{report}"))
        });
        match search.run(&judge) {
            Ok(runs) => {
                judge.tally.assert_not_vacuous();
                Runs::new(stored, Generated::Traces(runs), self.regressions.clone())
            }
            Err(ClusterTrace { settings, actions, .. }) => {
                let report = judge.with_test(|test| {
                    self.regressions
                        .report(test.run_actions(&settings, &actions), &is_within_bounds)
                });
                panic!("{report}")
            }
        }
    }
}

/// Checks a property in every state of random runs of a cluster with this many servers, as
/// [`Property::check_runs`] does. This closure may borrow, and need not be `Send`.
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
/// As for [`Property::check_runs`].
#[track_caller]
pub fn check_runs(servers: u64, property: impl Fn(&Cluster) -> TestCaseResult) {
    let tally = Tally::default();
    let holds = |cluster: &Cluster| tally.judge(|| property(cluster));
    let test = Test { protocol: &Paper, condition: Condition::OfStates(&holds) };
    in_random_runs(servers, test, &Regressions::of_source(Location::caller()));
    tally.assert_not_vacuous();
}

#[track_caller]
fn in_random_runs(servers: u64, test: Test<'_>, regressions: &Regressions) -> Runs {
    let is_supported = (1..=MAX_SERVERS as u64).contains(&servers);
    assert!(is_supported, "expected 1 to {MAX_SERVERS} servers, not {servers}");
    let mut config = Config::default();
    assert!(config.cases > 0, "PROPTEST_CASES is 0, so nothing would be tested");
    let seed = match config.rng_seed {
        RngSeed::Fixed(seed) => seed,
        RngSeed::Random => RandomState::new().hash_one(()) >> 32,
    };
    config.rng_seed = RngSeed::Fixed(seed);
    let has_size = |it: &ClusterTrace| (it.settings.servers, it.settings.spares) == (servers, 0);
    let report = match regressions.replay(test, &has_size) {
        Err(report) => report,
        Ok(stored) => match random_runs::run(config, &schedules(Just((servers, 0))), test) {
            Ok(passed) => {
                return Runs::new(stored, Generated::Schedules(passed), regressions.clone());
            }
            Err(run) => {
                let report = regressions.report(*run, &has_size);
                format!("{report}\nTo repeat this test, set PROPTEST_RNG_SEED={seed}.")
            }
        },
    };
    panic!("{report}")
}
