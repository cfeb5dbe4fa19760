//! A check in random runs: first the stored runs, and then proptest's, in rounds until the demands on their coverage are
//! decided.

use std::cell::RefCell;
use std::sync::Arc;

use itertools::Itertools as _;
use proptest::strategy::{Just, Strategy as _};
use proptest::test_runner::Config;
use raft_checker::config::BoundedConfig;
use raft_checker::fair_runs::Fairness;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::lenient::{Condition, LenientRun, Test};
use raft_checker::runs::scope::Scope;
use raft_explore::MAX_SERVERS;
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_trace::{Action, ClusterTrace};
use raft_view::properties::PropertySet;
use raft_view::protocol::Protocol;

use crate::configuration::{self, Configuration, describe_network};
use crate::coverage::{Demand, MAX_RUNS_FOR_ONCE};
use crate::random_runs::{self, schedules, schedules_within};
use crate::regressions::Regressions;
use crate::runs::{Generated, Pass};
use crate::seed::Seed;
use crate::tally::Tally;
use crate::verdict::describe_except;

/// The runs from which a sample is drawn.
pub(crate) enum Population {
    /// All runs of this many servers, with random settings.
    Servers(u64),
    Within(Arc<Scope>, Box<BoundedConfig>),
}

impl Population {
    pub(crate) fn of_servers(servers: u64) -> Result<Population, String> {
        if (1..=MAX_SERVERS as u64).contains(&servers) {
            Ok(Population::Servers(servers))
        } else {
            Err(format!("expected 1 to {MAX_SERVERS} servers, not {servers}"))
        }
    }

    pub(crate) fn of_config(config: &str, protocol: &dyn Protocol) -> Result<Population, String> {
        let config = Configuration::read(config)?.config;
        if config.fairness != Fairness::default()
            || config.queries.iter().any(|it| it.kind == Kind::Liveness)
        {
            return Err("Random runs cannot check `liveness` or `[fairness]`.\n\
                        Remove those keys, or use Property::search or `raftcheck check`."
                .to_owned());
        }
        let scope = configuration::scope(&config, protocol)?;
        Ok(Population::Within(Arc::new(scope), Box::new(config)))
    }

    fn contains(&self, trace: &ClusterTrace, protocol: &dyn Protocol) -> bool {
        match self {
            Population::Servers(servers) => {
                (trace.settings.servers, trace.settings.spares) == (*servers, 0)
            }
            Population::Within(scope, _) => scope.contains(trace, protocol),
        }
    }

    fn queries(&self, kind: Kind) -> Vec<Query> {
        let Population::Within(_, config) = self else { return Vec::new() };
        config.queries.iter().filter(|it| it.kind == kind).cloned().collect()
    }

    /// Returns the number of servers, and a sentence about any bounds.
    fn describe(&self) -> (u64, Vec<String>) {
        match self {
            Population::Servers(servers) => (*servers, Vec::new()),
            Population::Within(scope, config) => {
                let bounds = format!("Within bounds, over {}.", describe_network(config));
                (
                    scope.settings.servers,
                    [bounds].into_iter().chain(describe_except(config)).collect(),
                )
            }
        }
    }
}

/// Whether an action is of some kind.
type IsOfKind = fn(&Action) -> bool;

/// The parts of a configuration that some run should exercise, and that none has so far.
#[derive(Default)]
struct Unexercised {
    reachable: Vec<Query>,
    properties: PropertySet,
    /// The kinds of actions that the bounds ask for, with their keys.
    actions: Vec<(&'static str, IsOfKind)>,
}

impl Unexercised {
    fn new(population: &Population, test: Test<'_>) -> Unexercised {
        let Population::Within(_, config) = population else { return Unexercised::default() };
        let (bounds, listed) = (&config.bounds, config.properties);
        let actions: [(u8, &str, IsOfKind); 5] = [
            (bounds.proposals, "commands", |it| matches!(it, Action::Propose { .. })),
            (bounds.reads, "reads", |it| matches!(it, Action::Read { .. })),
            (bounds.snapshots, "snapshots", |it| matches!(it, Action::StartSnapshot { .. })),
            (bounds.transfers, "transfers", |it| matches!(it, Action::TransferLeadership { .. })),
            (bounds.changes, "changes", |it| matches!(it, Action::ChangeMembers { .. })),
        ];
        // As in a search, a list of properties states all that has to be exercised.
        let asked = actions.into_iter().filter(|(bound, ..)| *bound > 0 && listed.is_none());
        Unexercised {
            reachable: population.queries(Kind::Reachable),
            properties: listed.filter(|_| test.checks_built_in).unwrap_or_default(),
            actions: asked.map(|(_, key, is_of_kind)| (key, is_of_kind)).collect(),
        }
    }

    fn remove(&mut self, run: &LenientRun<'_>) {
        let protocol = run.test.protocol;
        self.reachable
            .retain(|it| it.first_evidence(&run.trace(String::new()), protocol).is_none());
        self.properties = self.properties.without(PropertySet::tested_by(run.witnessed));
        self.actions.retain(|(_, is_of_kind)| !run.actions.iter().any(is_of_kind));
    }

    /// # Errors
    ///
    /// A report, if something is left.
    fn assess(&self) -> Result<(), String> {
        let lines = (self.reachable.iter().map(|it| format!("reached `{}`", it.text)))
            .chain(self.properties.iter().map(|it| format!("exercised the property {}", it.name())))
            .chain(self.actions.iter().map(|(key, _)| format!("used the bound on {key}")))
            .map(|what| wrap(&format!("VACUOUS: no run has {what}."), ""))
            .join("\n");
        if lines.is_empty() {
            return Ok(());
        }
        Err(format!("{lines}\nRaise PROPTEST_CASES or the bounds, or use Property::search."))
    }
}

/// Checks a test, which counts in `tally`, in random runs.
///
/// # Errors
///
/// The report of the failure.
pub(crate) fn check(
    population: &Population,
    (test, tally): (Test<'_>, &Tally),
    demands: &[Demand],
    regressions: &Regressions,
) -> Result<Pass, String> {
    let mut config = Config::default();
    if config.cases == 0 {
        return Err("PROPTEST_CASES is 0, so nothing would be tested".to_owned());
    }
    let test = Test { invariants: &population.queries(Kind::Invariant), ..test };
    let admits = |trace: &ClusterTrace| population.contains(trace, test.protocol);
    let stored = regressions.replay(test, &admits)?;
    // The demands are about the random runs alone.
    tally.take();
    let schedules = match population {
        Population::Servers(servers) => schedules(Just((*servers, 0))).boxed(),
        Population::Within(scope, _) => schedules_within(Arc::clone(scope)).boxed(),
    };
    let unexercised = RefCell::new(Unexercised::new(population, test));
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
            if tally.decides(demands) && (is_given_up || unexercised.borrow().assess().is_ok()) {
                break;
            }
        }
        let coverage = tally.take();
        let unit =
            if matches!(test.condition, Condition::OfStates(_)) { "states" } else { "steps" };
        let table = coverage.assess(unit, demands)?;
        unexercised.borrow().assess()?;
        let runs = counted(passed.len() as u64, "random run");
        let (servers, bounds) = population.describe();
        let what = format!("{runs} of {}.", counted(servers, "server"));
        let notes = bounds.into_iter().chain([seed.to_string()]).collect();
        let generated = Generated::Schedules(passed, seed);
        Ok(Pass { what, notes, table, coverage, stored, generated })
    })
}
