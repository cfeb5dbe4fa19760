//! A user's closure, and the calls that check it.

use std::any::Any;
use std::hash::Hash;
use std::panic::Location;
use std::path::PathBuf;
use std::sync::Arc;

use proptest::test_runner::TestCaseResult;
use raft_checker::cluster::Cluster;
use raft_checker::evidence::mutants;
use raft_checker::runs::lenient::{Condition, Test};
use raft_core::Paper;
use raft_support::name;
use raft_trace::Action;

use crate::clients::Clients;
use crate::closure::{Claim, Closure, Step};
use crate::coverage::Demand;
use crate::exhaustive;
use crate::regressions::Regressions;
use crate::runs::{Pass, Runs};
use crate::sample::{self, Population};
use crate::tally::Tally;

/// A property of every state, or of every step, of a cluster of raft-core.
///
/// Its closure fails by returning an error, as [`prop_assert!`](crate::prop_assert) does, or by panicking. It must be
/// deterministic. [`prop_assume!`](crate::prop_assume) skips one state or step, and a check that skips all of them,
/// or all after the first election, fails. The built-in properties, such as those of the paper's Figure 3, are checked beside it.
///
/// A check that passes prints what it has covered, with the count of each [`label`](crate::label). A check that fails
/// panics with a short run as a table. The run is stored below `proptest-regressions` in the package, in a directory for
/// the source file of the property, and is tried first from then on.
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
#[must_use = "a property tests nothing until `check_runs`, `check_runs_in` or `search` is called"]
pub struct Property {
    claim: Claim,
    regressions: Regressions,
}

impl Property {
    #[track_caller]
    fn new(closure: Closure) -> Property {
        let claim = Claim { closure, demands: Vec::new(), mutant: None };
        Property { claim, regressions: Regressions::of_source(Location::caller()) }
    }

    /// Makes a property that is checked in every state, the first included.
    #[track_caller]
    pub fn of_states(
        holds: impl Fn(&Cluster) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        Property::new(Closure::OfStates(Arc::new(holds)))
    }

    /// Makes a property that is checked in every step: it gets the cluster before an action, the action, and the cluster
    /// after it. A step changes at most one server, and may change nothing.
    #[track_caller]
    pub fn of_steps(
        holds: impl Fn(&Cluster, &Action, &Cluster) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        Property::with_history((), move |(), before, action, after| holds(before, action, after))
    }

    /// Makes a property of steps that has a history variable. In each run, the variable begins as `initial`, and the
    /// closure may change it in every step. A change is kept even if `prop_assume!` then skips the step.
    ///
    /// In a search, the variable is part of the state, so each further value multiplies the states. Record facts, and
    /// do not count steps.
    ///
    /// ```
    /// use raft_proptest::{Property, prop_assert_eq};
    /// use std::collections::BTreeMap;
    ///
    /// let one_leader_per_term = Property::with_history(BTreeMap::new(), |leaders, _, _, after| {
    ///     for server in after.servers.iter().filter(|it| it.is_leader()) {
    ///         prop_assert_eq!(*leaders.entry(server.current_term()).or_insert(server.id), server.id);
    ///     }
    ///     Ok(())
    /// });
    /// one_leader_per_term.search("servers = 2\nbounds = { terms = 2, commands = 0 }");
    /// ```
    #[track_caller]
    pub fn with_history<H: Clone + Eq + Hash + Send + Sync + 'static>(
        initial: H,
        holds: impl Fn(&mut H, &Cluster, &Action, &Cluster) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        Property::with_steps(initial, move |history, it| {
            holds(history, it.before, it.action, it.after)
        })
    }

    /// Makes a property of what clients have been told, which is checked after every step, beside the cluster.
    ///
    /// ```
    /// use raft_proptest::{Property, prop_assert};
    ///
    /// let reads_are_fresh = Property::of_clients(|clients, _cluster| {
    ///     for read in &clients.served {
    ///         prop_assert!(read.applied >= read.acknowledged_before);
    ///     }
    ///     Ok(())
    /// });
    /// reads_are_fresh.search("servers = 2\nbounds = { terms = 1, commands = 1, reads = 1 }");
    /// ```
    #[track_caller]
    pub fn of_clients(
        holds: impl Fn(&Clients, &Cluster) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        Property::with_history_and_clients((), move |(), clients, _, _, after| {
            holds(clients, after)
        })
    }

    /// Makes a property of steps that has a history variable, like [`with_history`](Property::with_history), and also gets
    /// what clients have been told up to the end of the step.
    #[track_caller]
    pub fn with_history_and_clients<H: Clone + Eq + Hash + Send + Sync + 'static>(
        initial: H,
        holds: impl Fn(&mut H, &Clients, &Cluster, &Action, &Cluster) -> TestCaseResult
        + Send
        + Sync
        + 'static,
    ) -> Property {
        Property::with_steps((initial, Clients::default()), move |(history, clients), step| {
            clients.record(step.settings, step.protocol, step.before, step.action);
            holds(history, clients, step.before, step.action, step.after)
        })
    }

    #[track_caller]
    fn with_steps<H: Clone + Eq + Hash + Send + Sync + 'static>(
        initial: H,
        holds: impl Fn(&mut H, Step<'_>) -> TestCaseResult + Send + Sync + 'static,
    ) -> Property {
        let holds = move |history: &mut dyn Any, step: Step<'_>| {
            let Some(history) = history.downcast_mut() else {
                unreachable!("the variable is a copy of the initial value")
            };
            holds(history, step)
        };
        Property::new(Closure::OfSteps { initial: Arc::new(initial), holds: Arc::new(holds) })
    }

    /// Demands that a [`label`](crate::label) occurs in at least `percent` percent of the random runs, and in any case
    /// once. In a search, it must occur in some state or step, like a `sometimes` of stateright. Otherwise the check
    /// fails as `VACUOUS`.
    ///
    /// Like `QuickCheck`'s `checkCoverage`, the check draws further runs until it is sure, so the seed does not decide. Nine
    /// tenths of the demand may pass. A demand near the true share takes up to 10,000 runs.
    ///
    /// # Panics
    ///
    /// If `percent` is above 100.
    #[track_caller]
    pub fn cover(mut self, percent: u8, label: &str) -> Property {
        assert!(percent <= 100, "expected a percentage from 0 to 100, not {percent}");
        self.claim.demands.push(Demand { label: label.to_owned(), percent });
        self
    }

    /// Makes the servers run a mutant, a Raft with a known bug, to see whether the property notices that bug.
    /// `specs/kill-matrix.md` lists the ids.
    ///
    /// The built-in properties are then not checked, because they would fail first. No runs are loaded or stored.
    ///
    /// # Panics
    ///
    /// If no mutant has this id.
    #[track_caller]
    pub fn mutant(mut self, id: &str) -> Property {
        let all = mutants::all();
        let ids = || all.iter().map(|it| it.id.as_str());
        let Some(known) = name::find(id, ids()) else {
            let similar = name::similar(id, ids());
            let advice = name::did_you_mean(&similar, "specs/kill-matrix.md lists the ids");
            panic!("there is no mutant {id:?}; {advice}")
        };
        self.claim.mutant = all.iter().find(|it| it.id == known).cloned();
        self
    }

    /// Sets the directory of the stored runs. With `None`, no runs are loaded or stored.
    pub fn regressions(self, directory: Option<PathBuf>) -> Property {
        Property { regressions: Regressions::in_directory(directory), ..self }
    }

    /// Checks it in random runs of a cluster with this many servers. A pass is a sample, not a proof.
    ///
    /// A run has some hundred steps: elections, commands, reads, snapshots, leadership transfers, membership changes,
    /// crashes, partitions, and lost, duplicated or reordered messages. Slow disks, slow state machines, pre-vote and
    /// check quorum are each on in half of the runs. Then guided runs go on from rare states.
    ///
    /// These variables of proptest apply: `PROPTEST_CASES` (256 runs), `PROPTEST_RNG_SEED`, `PROPTEST_RNG_ALGORITHM`,
    /// `PROPTEST_MAX_SHRINK_ITERS`, `PROPTEST_MAX_SHRINK_TIME`, `PROPTEST_DISABLE_FAILURE_PERSISTENCE`, and
    /// `PROPTEST_TIMEOUT`, which fails a run once it has ended too late. No process is forked.
    ///
    /// # Panics
    ///
    /// If a property fails, if every state or step was skipped, or if a demand of [`cover`](Property::cover) is not
    /// met. If `servers` is not between 1 and 5, or `PROPTEST_CASES` is 0.
    #[track_caller]
    pub fn check_runs(&self, servers: u64) -> Runs {
        self.finish(Population::of_servers(servers).and_then(|it| self.sample(&it)))
    }

    /// Checks it like [`check_runs`](Property::check_runs), but in random runs of a configuration: with its settings,
    /// script, bounds and network. `config` is as for [`search`](Property::search). Its invariants must hold. Some run
    /// must reach each of its `reachable` queries, and exercise each of its `properties` or, without that key, use each bound.
    ///
    /// # Panics
    ///
    /// As for [`check_runs`](Property::check_runs), and if one of those claims fails. If the configuration is not
    /// valid, or has `liveness` or `[fairness]`.
    #[track_caller]
    pub fn check_runs_in(&self, config: &str) -> Runs {
        let population = Population::of_config(config, &self.claim);
        self.finish(population.and_then(|it| self.sample(&it)))
    }

    /// Checks it in every state or step of a bounded configuration, over a network that loses, repeats and reorders any
    /// number of messages. If the configuration asks for a bounded network, or the closure reads the messages in flight,
    /// stateright searches that one.
    ///
    /// `config` is the name of a built-in configuration, the path of a file, or the text of one: see
    /// `docs/configurations.md`. Its queries and `properties` are checked as by `raftcheck check`. There is no symmetry
    /// reduction, so the closure may name a server.
    ///
    /// # Panics
    ///
    /// If a property or query fails or is vacuous, if every state or step was skipped, or if a label that
    /// [`cover`](Property::cover) demands never occurs. If the configuration is not valid, names any network although the
    /// closure reads the messages in flight, or has too many states.
    #[track_caller]
    pub fn search(&self, config: &str) -> Runs {
        self.finish(exhaustive::check(config, &self.claim, &self.stored_runs()))
    }

    /// A mutant's failure is no regression of raft-core.
    fn stored_runs(&self) -> Regressions {
        match self.claim.mutant {
            Some(_) => Regressions::in_directory(None),
            None => self.regressions.clone(),
        }
    }

    fn sample(&self, population: &Population) -> Result<Pass, String> {
        let (tally, Claim { demands, .. }) = (&Tally::default(), &self.claim);
        self.claim.with_test(tally, |test| {
            let protocol = &self.claim.shared_protocol();
            sample::check(population, (test, protocol, tally), demands, &self.stored_runs())
        })
    }

    #[track_caller]
    fn finish(&self, result: Result<Pass, String>) -> Runs {
        let mutant = self.claim.mutant.as_ref();
        match (result, mutant) {
            (Ok(pass), _) => Runs::announce(pass, Some(self.claim.clone()), self.stored_runs()),
            (Err(report), None) => panic!("{report}"),
            (Err(report), Some(it)) => {
                panic!("{report}\nThe servers ran the mutant {}: {}.", it.id, it.wrong)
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
    let (tally, regressions) = (Tally::default(), Regressions::of_source(Location::caller()));
    let holds = |cluster: &Cluster| tally.judge((None, cluster), || property(cluster));
    let test = Test { condition: Condition::OfStates(&holds), ..Test::of(&Paper) };
    let paper = &(Arc::new(Paper) as _);
    let check = |population| sample::check(&population, (test, paper, &tally), &[], &regressions);
    match Population::of_servers(servers).and_then(check) {
        Ok(pass) => drop(Runs::announce(pass, None, regressions)),
        Err(report) => panic!("{report}"),
    }
}
