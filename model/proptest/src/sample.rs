//! A check in random runs: first the stored runs, and then proptest's, in rounds until the demands on their coverage are
//! decided, and last guided runs.

use std::cell::RefCell;
use std::sync::Arc;

use proptest::strategy::{Just, Strategy as _};
use proptest::test_runner::Config;
use raft_checker::fair_runs::Fairness;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::lenient::{Condition, LenientRun, Test};
use raft_checker::runs::scope::Scope;
use raft_explore::MAX_SERVERS;
use raft_support::quantity::{count, counted};
use raft_trace::ClusterTrace;
use raft_view::protocol::{Protocol, SharedProtocol};

use crate::closure::Claim;
use crate::configuration::Configuration;
use crate::coverage::{Demand, MAX_RUNS_FOR_ONCE};
use crate::guided;
use crate::random_runs::{self, schedules, schedules_within};
use crate::regressions::Regressions;
use crate::runs::{Generated, Pass};
use crate::seed::Seed;
use crate::tally::Tally;
use crate::unexercised::Unexercised;
use crate::verdict::describe_except;

/// The guided steps for each random run that is asked for. They take somewhat longer than the run.
const GUIDED_STEPS_PER_RUN: u64 = 300;

const ADVICE: &str = "Raise PROPTEST_CASES or the bounds, or use Property::search.";

/// The runs from which a sample is drawn.
pub(crate) enum Population {
    /// All runs of this many servers, with random settings.
    Servers(u64),
    Within(Arc<Scope>, Box<Configuration>),
}

impl Population {
    pub(crate) fn of_servers(servers: u64) -> Result<Population, String> {
        if (1..=MAX_SERVERS as u64).contains(&servers) {
            Ok(Population::Servers(servers))
        } else {
            Err(format!("expected 1 to {MAX_SERVERS} servers, not {servers}"))
        }
    }

    pub(crate) fn of_config(config: &str, claim: &Claim) -> Result<Population, String> {
        let configuration = Configuration::read(config)?;
        let config = &configuration.config;
        if config.fairness != Fairness::default()
            || config.queries.iter().any(|it| it.kind == Kind::Liveness)
        {
            return Err("Random runs cannot check `liveness` or `[fairness]`.\n\
                        Remove those keys, or use Property::search or `raftcheck check`."
                .to_owned());
        }
        Ok(Population::Within(Arc::new(configuration.scope(claim)?), Box::new(configuration)))
    }

    fn contains(&self, trace: &ClusterTrace, protocol: &dyn Protocol) -> bool {
        match self {
            Population::Servers(servers) => {
                (trace.settings.servers, trace.settings.spares) == (*servers, 0)
            }
            Population::Within(scope, _) => scope.contains(trace, protocol),
        }
    }

    fn invariants(&self) -> Vec<Query> {
        let Population::Within(_, it) = self else { return Vec::new() };
        it.config.queries.iter().filter(|it| it.kind == Kind::Invariant).cloned().collect()
    }

    fn guided_failure<'a>(
        &self,
        test: (Test<'a>, &SharedProtocol),
        seed: Seed,
        steps: u64,
    ) -> Option<LenientRun<'a>> {
        match self {
            Population::Servers(servers) => {
                guided::failure_of_servers(*servers, test, seed.0, steps)
            }
            Population::Within(scope, it) => {
                guided::failure_within((&it.config, scope), test, seed.0, steps)
            }
        }
    }

    /// Returns the number of servers, and a sentence about any bounds.
    fn describe(&self) -> (u64, Vec<String>) {
        match self {
            Population::Servers(servers) => (*servers, Vec::new()),
            Population::Within(scope, it) => {
                let bounds = format!("Within bounds, over {}.", it.describe_network());
                (
                    scope.settings.servers,
                    [bounds].into_iter().chain(describe_except(&it.config)).collect(),
                )
            }
        }
    }
}

/// Checks a test, which counts in `tally`, in random runs. `protocol` is that of the test.
///
/// # Errors
///
/// The report of the failure.
pub(crate) fn check(
    population: &Population,
    (test, protocol, tally): (Test<'_>, &SharedProtocol, &Tally),
    demands: &[Demand],
    regressions: &Regressions,
) -> Result<Pass, String> {
    let mut config = Config::default();
    if config.cases == 0 {
        return Err("PROPTEST_CASES is 0, so nothing would be tested".to_owned());
    }
    let test = Test { invariants: &population.invariants(), ..test };
    let admits = |trace: &ClusterTrace| population.contains(trace, test.protocol);
    let stored = regressions.replay(test, &admits)?;
    // The demands are about the random runs alone.
    tally.take();
    let schedules = match population {
        Population::Servers(servers) => schedules(Just((*servers, 0))).boxed(),
        Population::Within(scope, _) => schedules_within(Arc::clone(scope)).boxed(),
    };
    let unexercised = RefCell::new(match population {
        Population::Servers(_) => Unexercised::default(),
        Population::Within(_, it) => Unexercised::new(&it.config, test.checks_built_in),
    });
    let count_run = |run: &LenientRun<'_>| {
        tally.end_run();
        unexercised.borrow_mut().remove(run);
    };
    let seed = Seed::fix(&mut config);
    seed.named_on_failure(|| {
        let mut passed = Vec::new();
        for round in 0.. {
            let config = Config { rng_seed: seed.of_round(round), ..config.clone() };
            let more = random_runs::run_observed(config, &schedules, test, &count_run);
            passed.extend(more.map_err(|run| regressions.report(*run, &admits))?);
            let is_given_up = passed.len() as u64 >= MAX_RUNS_FOR_ONCE;
            if tally.decides(demands)
                && (is_given_up || unexercised.borrow().assess(ADVICE).is_ok())
            {
                break;
            }
        }
        let (coverage, steps) = (tally.take(), GUIDED_STEPS_PER_RUN * u64::from(config.cases));
        if let Some(run) = population.guided_failure((test, protocol), seed, steps) {
            return Err(regressions.report(run, &admits));
        }
        let guided = format!("Guided runs took {} further steps.", count(tally.take().all.total));
        let unit =
            if matches!(test.condition, Condition::OfStates(_)) { "states" } else { "steps" };
        let table = coverage.assess(unit, demands)?;
        unexercised.borrow().assess(ADVICE)?;
        let runs = counted(passed.len() as u64, "random run");
        let (servers, bounds) = population.describe();
        let what = format!("{runs} of {}.", counted(servers, "server"));
        let notes = bounds.into_iter().chain([guided, seed.to_string()]).collect();
        let generated = Generated::Schedules(passed, seed);
        Ok(Pass { what, notes, table, coverage, stored, generated })
    })
}
