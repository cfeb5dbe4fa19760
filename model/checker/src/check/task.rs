//! The inputs of a check: a [`Task`] says what to check, and [`Options`] say how to search.

use std::sync::Arc;

use raft_core::Paper;
use raft_explore::bounded_network::stateright;
use raft_trace::ClusterTrace;
use raft_view::properties::PropertySet;
use raft_view::protocol::SharedProtocol;
use raft_view::verdict::Network;

use crate::cluster::symmetry_check::SymmetryCheck;
use crate::config::{BoundedConfig, Engine, QueriedConfig};
use crate::node_properties::cancellation::Cancellation;
use crate::node_properties::fair_runs::Fairness;
use crate::query::goals::Goals;
use crate::query::liveness::Future;
use crate::query::{Evidence, Query};
use crate::search::bounded_cluster::BoundedCluster;
use crate::search::fair_graphs::FairGraphs;

/// The number of states that the exact search expands before the merged search takes over: a few seconds.
const MAX_EXACT_STATES: u64 = 100_000;

/// The number of random steps that may confirm a suspicion of the merged search: about a minute.
const MAX_RANDOM_STEPS: u64 = 10_000_000;

/// The search strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strategy {
    /// A breadth-first search, level by level.
    Level,
    /// One of stateright's exhaustive strategies. If it is `Simulation`, the checker runs its own guided simulation
    /// instead of stateright's, over either network.
    Stateright(stateright::Strategy),
}

impl Strategy {
    /// Returns the seed, if the strategy is a simulation.
    #[doc(hidden)]
    pub fn simulation_seed(self) -> Option<u64> {
        match self {
            Strategy::Stateright(stateright::Strategy::Simulation { seed }) => Some(seed),
            _ => None,
        }
    }
}

/// The options of a check.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The search strategy.
    pub strategy: Strategy,
    /// The number of threads.
    pub threads: usize,
    /// Whether to use symmetry reduction: states that differ by a renaming of the servers count as one.
    pub symmetry: bool,
    /// The network to use instead of the configuration's own.
    pub network: Option<Network>,
}

/// A configuration, together with the queries and properties to check in it.
#[derive(Clone)]
#[non_exhaustive]
pub struct Task<'a> {
    /// The cluster and its bounds.
    pub config: &'a BoundedConfig,
    /// The invariants, reachability queries and liveness properties.
    pub queries: &'a [Query],
    /// The built-in properties that are not checked.
    pub skipped: PropertySet,
    /// A protocol that the servers run instead of the paper's rules.
    pub mutant: Option<SharedProtocol>,
    /// Whether to count how often each kind of action takes effect.
    pub counts_actions: bool,
    /// The settings of the liveness queries and of `can-recover`.
    pub fairness: Fairness,
    /// The search over any network. Checkpoints, several processes, and properties that need whole states use the exact
    /// search in any case.
    pub engine: Engine,
    /// The number of states after which [`Engine::Automatic`] switches to the merged search.
    #[doc(hidden)]
    pub max_exact_states: u64,
    /// The number of random steps that may confirm a suspicion of the merged search. The coarse key gets a fifth.
    #[doc(hidden)]
    pub max_random_steps: u64,
    /// Whether an action that the bounds permit must take effect. A configuration that lists its required properties
    /// already states what it must exercise.
    pub reports_idle_actions: bool,
    /// Whether the search keeps the pending obligations of the one query.
    pub(super) tracks_pending: bool,
    pub(super) symmetry: Arc<SymmetryCheck>,
    pub(super) cancellation: Arc<Cancellation>,
    pub(super) graphs: Arc<FairGraphs>,
}

impl<'a> Task<'a> {
    /// Creates a task that checks the queries and all built-in properties of a [valid](QueriedConfig::validate)
    /// configuration.
    pub fn new(queried: &'a QueriedConfig) -> Task<'a> {
        Task {
            queries: &queried.queries,
            fairness: queried.fairness,
            reports_idle_actions: queried.config.properties.is_none()
                || !queried.queries.is_empty(),
            engine: queried.engine.unwrap_or(Engine::Exact),
            ..Task::without_queries(&queried.config)
        }
    }

    pub(crate) fn without_queries(config: &'a BoundedConfig) -> Task<'a> {
        let (skipped, fairness, cancellation) = Default::default();
        let graphs = FairGraphs::without_queries(config);
        Task {
            config,
            queries: &[],
            skipped,
            mutant: None,
            counts_actions: false,
            fairness,
            engine: Engine::Exact,
            max_exact_states: MAX_EXACT_STATES,
            max_random_steps: MAX_RANDOM_STEPS,
            reports_idle_actions: config.properties.is_none(),
            tracks_pending: false,
            symmetry: SymmetryCheck::new(Arc::new(Paper), config.settings.founders(), &[], 1),
            cancellation,
            graphs,
        }
    }

    /// Returns a copy for one check, which shares no state with other checks of this task.
    pub(super) fn for_check(&self, Options { symmetry, threads, .. }: Options) -> Task<'a> {
        let cancellation = Arc::default();
        let graphs = Arc::new(FairGraphs::new(
            self.config,
            self.queries,
            (self.fairness, symmetry),
            &cancellation,
        ));
        // The graphs of fair runs use the renamings that their own query allows, so all of them are checked.
        let group = if symmetry { self.config.renamings() } else { Vec::new() };
        let symmetry =
            SymmetryCheck::new(self.protocol(), self.config.settings.founders(), &group, threads);
        Task { symmetry, cancellation, graphs, ..self.clone() }
    }

    /// Returns a copy for which every fair loop is a violation.
    pub(super) fn demanding_every_run(&self) -> Task<'a> {
        Task { fairness: Fairness { every_run: true, ..self.fairness }, ..self.clone() }
    }

    /// Returns the evidence for the first step of a run that decides one of the queries.
    pub(super) fn first_evidence(&self, query: &Query, run: &ClusterTrace) -> Option<Evidence> {
        let Some(liveness) = &query.liveness else {
            return query.first_evidence(run, &*self.protocol());
        };
        let protocol = &*self.symmetry.watch(self.protocol());
        let (runs, every_run) =
            (self.graphs.of(liveness), self.fairness.demands_every_run_of_queries());
        query.first_evidence_in(run, Future { settings: &run.settings, protocol, runs, every_run })
    }

    pub(super) fn protocol(&self) -> SharedProtocol {
        self.mutant.clone().unwrap_or_else(|| Arc::new(Paper))
    }

    /// Builds the system to search. Its servers run the task's mutant if there is one, and otherwise `rules`.
    pub(super) fn system(&self, network: Network, rules: SharedProtocol) -> BoundedCluster {
        self.system_with_goals(network, rules, Query::goals(self.queries))
            .watched_by(&self.symmetry, true)
    }

    /// Builds a system whose steps the symmetry check does not see yet.
    pub(super) fn system_with_goals(
        &self,
        network: Network,
        rules: SharedProtocol,
        goals: Goals,
    ) -> BoundedCluster {
        let system = BoundedCluster::running(
            self.config.clone(),
            network,
            self.mutant.clone().unwrap_or(rules),
        );
        let goals = goals.cancelled_by(&self.cancellation);
        let system = system.with_queries(self.queries, goals).skipping(self.skipped);
        let system = system.with_fair_graphs(Arc::clone(&self.graphs), self.fairness);
        let system = if self.tracks_pending { system.tracking_pending() } else { system };
        // A mutant may restart in a state that differs from its disk, so crashes and restarts must not be fused.
        if self.mutant.is_some() { system.with_restarts_apart() } else { system }
    }
}
