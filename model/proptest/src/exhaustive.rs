//! Stateright's search of a bounded configuration, with a user's closure as its monitor.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use raft_checker::config::{BoundedConfig, Network};
use raft_checker::runs::scope::Scope;
use raft_checker::search;
use raft_checker::search::bounded_cluster::{BoundedCluster, BoundedModel, model_of};
use raft_checker::search::run_translation::actions;
use raft_core::Paper;
use raft_explore::bounded_network::monitored::{Monitored, Order};
use raft_support::quantity::{count, counted};
use raft_trace::ClusterTrace;
use raft_view::properties::PropertySet;

use crate::closure::{Claim, Closure};
use crate::configuration::{self, Configuration, describe_network};
use crate::monitor::ClosureMonitor;
use crate::progress::{MAX_STATES, supervised, threads};
use crate::regressions::Regressions;
use crate::runs::{Generated, Pass};
use crate::tally::Tally;
use crate::verdict;

/// The maximum number of states in the search for a shortest run, which keeps a run for each state of a level.
const MAX_STATES_FOR_SHORTEST_RUN: u64 = 10_000_000;

const ANY_NETWORK: &str = "\
The configuration is for any network, but a closure sees the messages in flight, so Property::search
needs a bounded network. Set network = \"bounded\" (for a built-in configuration, in a copy of its
file in specs/configs). For any network, use Property::check_runs_in, or write the property as a
query for `raftcheck check`.";

const TOO_MANY_VALUES: &str = "\
INCOMPLETE: the history variable has too many values. It is part of the searched state, so it must
stop changing when the cluster does: record facts in a set, instead of counting steps.";

/// The search of a configuration.
pub(crate) struct Search<'a> {
    claim: &'a Claim,
    regressions: &'a Regressions,
    /// The configuration whose own claims are checked after the closure.
    checked: BoundedConfig,
    /// The model of the configuration over a bounded network, without symmetry reduction.
    model: Arc<BoundedModel>,
    scope: Scope,
}

/// The outcome of one search with the closure.
struct Explored {
    monitor: Arc<ClosureMonitor>,
    outcome: Monitored<BoundedCluster>,
    states: u64,
}

impl<'a> Search<'a> {
    /// Takes the name of a configuration, the path of its file, or its text.
    pub(crate) fn new(
        config: &str,
        claim: &'a Claim,
        regressions: &'a Regressions,
    ) -> Result<Search<'a>, String> {
        let Configuration { config: mut checked, names_network } = Configuration::read(config)?;
        if names_network && checked.network == Network::Any {
            return Err(ANY_NETWORK.to_owned());
        }
        let mut bounded = checked.clone();
        bounded.network = Network::Bounded;
        let config = bounded.clone();
        // Queries keep the network that `raftcheck check` gives them, so that both agree.
        if checked.queries.is_empty() {
            checked = bounded;
        }
        let scope = configuration::scope(&config, claim.protocol())?;
        let system = match claim.mutant.clone() {
            None => BoundedCluster::new(config, Network::Bounded, Paper),
            Some(mutant) => {
                BoundedCluster::new(config, Network::Bounded, mutant).skipping(PropertySet::all())
            }
        };
        // `verdict` checks the futures, with the configuration's fairness.
        let model = Arc::new(model_of(system.without_futures(), false));
        Ok(Search { claim, regressions, checked, model, scope })
    }

    /// Tries the stored runs, searches with the closure, and then checks the configuration's own claims.
    pub(crate) fn run(&self) -> Result<Pass, String> {
        let admits = |trace: &ClusterTrace| self.scope.contains(trace, self.claim.protocol());
        let stored =
            self.claim.with_test(&Tally::default(), |it| self.regressions.replay(it, &admits))?;
        let Explored { monitor, outcome, states } =
            self.explore(Order::DepthFirst { threads: threads() }, MAX_STATES);
        if monitor.has_overflowed() {
            return Err(TOO_MANY_VALUES.to_owned());
        }
        if let Some(found) = outcome.violation {
            let Explored { monitor, outcome, .. } =
                self.explore(Order::Level, MAX_STATES_FOR_SHORTEST_RUN);
            let shortest = outcome.violation.filter(|_| !monitor.has_overflowed());
            let is_shortest = shortest.is_some();
            let ClusterTrace { settings, actions, .. } = self.trace(shortest.unwrap_or(found));
            return Err(self.claim.with_test(&Tally::default(), |test| {
                let run = test.run_actions(&settings, &actions);
                self.regressions.report_found(run, &admits, is_shortest)
            }));
        }
        if !outcome.complete {
            let limit = count(MAX_STATES);
            return Err(format!(
                "INCOMPLETE: the search has over {limit} states. Lower its bounds; `crashes` is unbounded by default."
            ));
        }
        let of_verdict = verdict::check(&self.checked, self.claim)?;
        let coverage = monitor.tally.take();
        let unit =
            if matches!(self.claim.closure, Closure::OfStates(_)) { "states" } else { "steps" };
        let table = coverage.assess(unit, &self.claim.demands)?;
        let runs = std::iter::once(Vec::new()).chain(outcome.covering_runs);
        let generated = Generated::Traces(runs.map(|it| self.trace(it)).collect());
        let what = format!("a search of {}.", counted(self.scope.settings.servers, "server"));
        let notes = self.describe(states).into_iter().chain(of_verdict).collect();
        Ok(Pass { what, notes, table, coverage, stored, generated })
    }

    fn explore(&self, order: Order, max_states: u64) -> Explored {
        let monitor = Arc::new(ClosureMonitor::new(self.claim, &self.scope.settings));
        let Some(memory) = monitor.follow_script(&self.scope) else {
            let outcome = Monitored {
                violation: Some(Vec::new()),
                complete: false,
                covering_runs: Vec::new(),
            };
            return Explored { monitor, outcome, states: 0 };
        };
        supervised(max_states, |control| {
            let (model, shared) = (Arc::clone(&self.model), Arc::clone(&monitor));
            let outcome = search::with_monitor(model, (shared, memory), order, control);
            Explored { monitor, outcome, states: control.progress.distinct.load(Relaxed) }
        })
    }

    fn trace(&self, steps: Vec<raft_explore::RunStep<BoundedCluster>>) -> ClusterTrace {
        let config = self.model.system().config();
        raft_checker::check::trace(config, actions(config, self.claim.protocol(), steps), "")
    }

    fn describe(&self, states: u64) -> [String; 2] {
        let config = self.model.system().config();
        #[expect(clippy::cast_precision_loss, reason = "odds need one digit")]
        let odds = (states as f64).powi(2) / 2f64.powi(65);
        let (states, network) = (count(states), describe_network(config));
        [
            format!("All {states} states over {network}."),
            format!("The odds that a hash collision hid a state are {odds:.0e}."),
        ]
    }
}
