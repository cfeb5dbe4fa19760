//! The search of a configuration, with a user's closure as its monitor: over any network, or by stateright over a bounded one.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use raft_checker::config::{BoundedConfig, Network};
use raft_checker::query::{Kind, Query};
use raft_checker::runs::lenient::{LenientRun, Test};
use raft_checker::runs::scope::Scope;
use raft_checker::search;
use raft_checker::search::bounded_cluster::{BoundedCluster, model_of};
use raft_checker::search::run_translation::actions;
use raft_explore::RunStep;
use raft_explore::any_network::monitored::DeadMessages;
use raft_explore::bounded_network::monitored::Order;
use raft_explore::monitor::Monitored;
use raft_support::quantity::{count, counted};
use raft_support::text_width::wrap;
use raft_trace::{Action, ClusterTrace};
use raft_view::properties::PropertySet;

use crate::closure::{Claim, Closure};
use crate::configuration::{Configuration, Wanted};
use crate::monitor::{ClosureMonitor, Obstacle};
use crate::progress::{MAX_STATES, supervised, threads};
use crate::regressions::Regressions;
use crate::runs::{Generated, Pass};
use crate::shrink::shrink;
use crate::tally::Tally;
use crate::unexercised::Unexercised;
use crate::{guided, verdict};

/// The maximum number of states in the search for a shortest run, which keeps a run for each state of a level.
const MAX_STATES_FOR_SHORTEST_RUN: u64 = 10_000_000;

/// The same after a failure over any network, which the bounded network may not have at all.
const MAX_STATES_FOR_SHORTER_RUN: u64 = 50_000;

/// Over any network, a state takes ten times the memory.
const MAX_STATES_OVER_ANY_NETWORK: u64 = 30_000_000;

/// If a search over any network has more states than this, guided runs of so many steps follow, which find most failures long
/// before a search does. Then it begins again, and merges states.
const SMALL: u64 = 100_000;
const GUIDED_STEPS: u64 = 300_000;

const NEEDS_NETWORK: &str = "The configuration is for any network, but the closure reads the messages in flight, or \
    reacts to the loss or the repetition of one. That needs a bounded network: set network = \"bounded\" (for a built-in \
    configuration, in a copy of its file in specs/configs).";

const TOO_MANY_VALUES: &str = "\
INCOMPLETE: the history variable has too many values. It is part of the searched state, so it must
stop changing when the cluster does: record facts in a set, instead of counting steps.";

const LIVENESS_UNDER_ASSUMPTION: &str = "The fair runs of `liveness` and `recover` cannot follow assume_step!. Check those \
    keys without the assumption.";

/// The search of a configuration.
pub(crate) struct Search<'a> {
    claim: &'a Claim,
    regressions: &'a Regressions,
    configuration: Configuration,
    scope: Scope,
    invariants: Vec<Query>,
}

#[derive(Clone, Copy)]
enum Engine {
    Stateright(Order),
    AnyNetwork(DeadMessages),
}

/// The outcome of one search with the closure.
struct Explored {
    system: Arc<BoundedCluster>,
    monitor: Arc<ClosureMonitor>,
    /// It is `None` if the closure fails in the script.
    outcome: Option<Monitored<BoundedCluster>>,
    states: u64,
}

/// Why a search has not passed.
enum Failure {
    NeedsNetwork,
    Report(String),
}

impl From<String> for Failure {
    fn from(report: String) -> Failure {
        Failure::Report(report)
    }
}

/// Tries the stored runs, searches with the closure, and then checks the configuration's own claims. `config` is the name
/// of a configuration, the path of its file, or its text.
pub(crate) fn check(
    config: &str,
    claim: &Claim,
    regressions: &Regressions,
) -> Result<Pass, String> {
    let mut configuration = Configuration::read(config)?;
    loop {
        match Search::new(configuration.clone(), claim, regressions)?.run() {
            Ok(pass) => return Ok(pass),
            Err(Failure::Report(report)) => return Err(report),
            Err(Failure::NeedsNetwork) if configuration.wanted == Wanted::Default => {
                configuration.wanted = Wanted::BoundedByClosure;
            }
            Err(Failure::NeedsNetwork) => return Err(wrap(NEEDS_NETWORK, "")),
        }
    }
}

impl<'a> Search<'a> {
    fn new(
        configuration: Configuration,
        claim: &'a Claim,
        regressions: &'a Regressions,
    ) -> Result<Search<'a>, String> {
        let scope = configuration.scope(claim)?;
        let invariants =
            configuration.config.queries.iter().filter(|it| it.kind == Kind::Invariant);
        let invariants = invariants.cloned().collect();
        Ok(Search { claim, regressions, configuration, scope, invariants })
    }

    fn run(&self) -> Result<Pass, Failure> {
        let stored = self.with_test(|it| self.regressions.replay(it, &|it| self.admits(it)))?;
        let network = self.configuration.network();
        let Explored { system, monitor, outcome, states } = match network {
            Network::Any => self.over_any_network()?,
            Network::Bounded => self.over_bounded_network()?,
        };
        let Monitored { findings, covering_runs, .. } = outcome.expect("the script has passed");
        let coverage = monitor.tally.take();
        if monitor.of_network.take().labels.keys().any(|it| !coverage.labels.contains_key(it)) {
            return Err(Failure::NeedsNetwork);
        }
        let unit =
            if matches!(self.claim.closure, Closure::OfStates(_)) { "states" } else { "steps" };
        let mut notes = self.describe(states);
        let shared = Arc::clone(&system);
        let traces = move |show: &mut dyn FnMut(ClusterTrace) -> bool| {
            let trace =
                |it| raft_checker::check::trace(shared.config(), plain(&shared, network, it), "");
            if show(trace(Vec::new())) {
                covering_runs(&mut |it| show(trace(it)));
            }
        };
        let (config, checks_built_in) = (&self.configuration.config, self.claim.mutant.is_none());
        if coverage.removed.is_empty() {
            notes.extend(verdict::check(&self.configuration.of_own_claims(), self.claim)?);
        } else if config.recover || config.queries.iter().any(|it| it.kind == Kind::Liveness) {
            return Err(wrap(LIVENESS_UNDER_ASSUMPTION, "").into());
        } else {
            notes.extend(verdict::describe_assumption(config));
        }
        let table = coverage.assess(unit, &self.claim.demands)?;
        if !coverage.removed.is_empty() {
            let mut unexercised = Unexercised::after_search(&system, checks_built_in, findings);
            traces(&mut |it| unexercised.remove_actions(&it.actions));
            unexercised.assess(&format!("Weaken the assumption, or raise the bounds.\n{table}"))?;
        }
        let what = format!("a search of {}.", counted(self.scope.settings.servers, "server"));
        Ok(Pass {
            what,
            notes,
            table,
            coverage,
            stored,
            generated: Generated::Traces(Box::new(traces)),
        })
    }

    fn over_bounded_network(&self) -> Result<Explored, Failure> {
        let order = Order::DepthFirst { threads: threads() };
        let explored = self.explore(Engine::Stateright(order), MAX_STATES);
        let Some(found) = explored.violation(Network::Bounded)? else {
            return explored.if_complete(MAX_STATES);
        };
        let shortest = self.shortest_failure(MAX_STATES_FOR_SHORTEST_RUN);
        Err(self.with_test(|test| {
            let run = test.run_actions(&self.scope.settings, shortest.as_ref().unwrap_or(&found));
            self.regressions.report_found(run, &|it| self.admits(it), shortest.is_some()).into()
        }))
    }

    fn over_any_network(&self) -> Result<Explored, Failure> {
        let explore = |dead, max_states| -> Result<Option<Explored>, Failure> {
            let explored = self.explore(Engine::AnyNetwork(dead), max_states);
            let Some(found) = explored.violation(Network::Any)? else { return Ok(Some(explored)) };
            drop(explored);
            self.with_test(|test| match test.run_actions(&self.scope.settings, &found) {
                run if run.violation.is_none() && dead == DeadMessages::Merged => Ok(None),
                run => Err(self.report_over_any_network(run).into()),
            })
        };
        if let Some(explored) = explore(DeadMessages::Apart, SMALL)?.filter(Explored::is_complete) {
            return Ok(explored);
        }
        let (within, protocol) =
            ((&self.configuration.config, &self.scope), self.claim.shared_protocol());
        self.with_test(|test| {
            let failure = guided::failure_within(within, (test, &protocol), 0, GUIDED_STEPS);
            failure.map_or(Ok(()), |run| Err(self.report_over_any_network(run)))
        })?;
        let explored = match explore(DeadMessages::Merged, MAX_STATES_OVER_ANY_NETWORK)? {
            None => explore(DeadMessages::Apart, MAX_STATES_OVER_ANY_NETWORK)?,
            merged => merged,
        };
        explored.expect("only merging raises false alarms").if_complete(MAX_STATES_OVER_ANY_NETWORK)
    }

    /// Reports a failing run after shrinking it, or a shorter one over the bounded network.
    fn report_over_any_network(&self, mut run: LenientRun<'_>) -> String {
        let admits = |it: &ClusterTrace| self.admits(it);
        if run.violation.is_some() {
            run = shrink(run, &admits);
            let shorter = self.shortest_failure(MAX_STATES_FOR_SHORTER_RUN);
            if let Some(actions) = shorter.filter(|it| it.len() <= run.actions.len()) {
                run = run.test.run_actions(&self.scope.settings, &actions);
            }
        }
        self.regressions.report(run, &admits)
    }

    fn shortest_failure(&self, max_states: u64) -> Option<Vec<Action>> {
        let explored = self.explore(Engine::Stateright(Order::Level), max_states);
        explored.violation(Network::Bounded).ok().flatten()
    }

    fn explore(&self, engine: Engine, max_states: u64) -> Explored {
        let network = match engine {
            Engine::Stateright(_) => Network::Bounded,
            Engine::AnyNetwork(_) => Network::Any,
        };
        let monitor = Arc::new(ClosureMonitor::new(self.claim, &self.scope.settings));
        let (system, memory) = (Arc::new(self.system(network)), monitor.follow_script(&self.scope));
        supervised(max_states, |control| {
            let outcome = memory.map(|memory| match engine {
                Engine::Stateright(order) => {
                    let model = Arc::new(model_of(self.system(network), false));
                    search::with_monitor(model, (Arc::clone(&monitor) as _, memory), order, control)
                }
                Engine::AnyNetwork(dead) => {
                    let system = Arc::clone(&system);
                    search::with_monitor_over_any_network(
                        system,
                        (&*monitor, memory),
                        dead,
                        threads(),
                        control,
                    )
                }
            });
            Explored { system, monitor, outcome, states: control.progress.distinct.load(Relaxed) }
        })
    }

    /// Builds the system, without the checks of futures: `verdict` has those, with the configuration's fairness.
    fn system(&self, network: Network) -> BoundedCluster {
        let mut config = BoundedConfig { network, ..self.configuration.config.clone() };
        config.queries.retain(|it| it.kind != Kind::Liveness);
        let skipped = self.claim.mutant.as_ref().map_or_default(|_| PropertySet::all());
        let system = BoundedCluster::running(config, network, self.claim.shared_protocol());
        let system = system.skipping(skipped).without_futures().with_its_queries();
        let system = system.with_restarts_apart().watching_growth();
        if self.configuration.bounds_heartbeats { system.counting_heartbeats() } else { system }
    }

    fn with_test<T>(&self, work: impl FnOnce(Test<'_>) -> T) -> T {
        self.claim
            .with_test(&Tally::default(), |it| work(Test { invariants: &self.invariants, ..it }))
    }

    fn admits(&self, trace: &ClusterTrace) -> bool {
        self.scope.contains(trace, self.claim.protocol())
    }

    fn describe(&self, states: u64) -> Vec<String> {
        let mut notes = vec![format!(
            "All {} states over {}.",
            count(states),
            self.configuration.describe_network()
        )];
        if self.configuration.wanted == Wanted::BoundedByClosure {
            notes.push(
                "The network is bounded, because the closure looks at the messages in flight."
                    .to_owned(),
            );
        }
        if self.configuration.network() == Network::Bounded {
            #[expect(clippy::cast_precision_loss, reason = "odds need one digit")]
            let odds = (states as f64).powi(2) / 2f64.powi(65);
            notes.push(format!("The odds that a hash collision hid a state are {odds:.0e}."));
        }
        notes
    }
}

impl Explored {
    /// Returns the run that fails, if there is one.
    fn violation(&self, network: Network) -> Result<Option<Vec<Action>>, Failure> {
        match self.monitor.obstacle() {
            Some(Obstacle::TooManyValues) => return Err(TOO_MANY_VALUES.to_owned().into()),
            Some(Obstacle::NeedsNetwork) => return Err(Failure::NeedsNetwork),
            None => {}
        }
        let steps = self.outcome.as_ref().map_or(Some(Vec::new()), |it| it.violation.clone());
        Ok(steps.map(|it| plain(&self.system, network, it)))
    }

    fn is_complete(&self) -> bool {
        self.outcome.as_ref().is_some_and(|it| it.complete)
    }

    fn if_complete(self, max_states: u64) -> Result<Explored, Failure> {
        let report = match self.system.growing_counter() {
            _ if self.is_complete() => return Ok(self),
            Some(counter) => format!("INCOMPLETE: {counter} grows without bound."),
            None => format!(
                "INCOMPLETE: the search has over {} states. Lower its bounds; `crashes` is unbounded by default.",
                count(max_states)
            ),
        };
        Err(report.into())
    }
}

fn plain(
    system: &BoundedCluster,
    network: Network,
    steps: Vec<RunStep<BoundedCluster>>,
) -> Vec<Action> {
    match network {
        Network::Any => system.plain_actions(steps),
        Network::Bounded => actions(system.config(), system.protocol(), steps),
    }
}
