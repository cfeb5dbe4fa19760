//! A check in progress: its inputs, and the state that all of its searches share.

use std::sync::Arc;

use raft_core::Paper;
use raft_explore::any_network::Scale;
use raft_explore::control::Control;
use raft_trace::ClusterTrace;
use raft_view::protocol::SharedProtocol;
use raft_view::verdict::Network;

use super::options::Options;
use crate::cluster::symmetry_check::SymmetryCheck;
use crate::config::{BoundedConfig, Strategy};
use crate::fair_runs::cancellation::Cancellation;
use crate::query::goals::Goals;
use crate::query::liveness::Future;
use crate::query::{Evidence, Query};
use crate::search::bounded_cluster::BoundedCluster;
use crate::search::fair_graphs::FairGraphs;

#[derive(Clone)]
pub(super) struct Task<'a> {
    pub(super) config: BoundedConfig,
    pub(super) options: Options<'a>,
    pub(super) control: &'a Control,
    /// Whether the search keeps the pending obligations of the one query.
    pub(super) tracks_pending: bool,
    pub(super) symmetry: Arc<SymmetryCheck>,
    pub(super) cancellation: Arc<Cancellation>,
    pub(super) graphs: Arc<FairGraphs>,
}

impl<'a> Task<'a> {
    pub(super) fn new(
        config: BoundedConfig,
        mut options: Options<'a>,
        control: &'a Control,
    ) -> Self {
        options.skipped.extend(config.settings.except);
        let cancellation = Arc::default();
        let how = (config.fairness, options.symmetry, options.max_fair_states);
        let graphs = Arc::new(FairGraphs::new(&config, &config.queries, how, &cancellation));
        // The graphs of fair runs use the renamings that their own query allows, so all of them are checked.
        let group = if options.symmetry { config.renamings() } else { Vec::new() };
        // As a mutant, even the recorded raft-core is checked.
        let mutant = options
            .mutant
            .clone()
            .or_else(|| options.requires_symmetry.then(|| Arc::new(Paper) as _));
        let symmetry = config.symmetry_check(mutant, group, options.threads);
        Task { config, options, control, tracks_pending: false, symmetry, cancellation, graphs }
    }

    /// Returns a task for a further search of the same check, with these queries, in this process alone.
    pub(super) fn with_queries(&self, queries: Vec<Query>) -> Task<'a> {
        let mut task = self.clone();
        (task.config.queries, task.options.scale) = (queries, Scale::default());
        task.options.demands_all_actions = self.reports_idle_actions();
        task
    }

    pub(super) fn network(&self) -> Network {
        self.options.network_for(&self.config)
    }

    pub(super) fn strategy(&self) -> Strategy {
        self.options.strategy_for(&self.config)
    }

    /// Returns whether an action that the bounds permit must take effect. A configuration that lists its required
    /// properties already states what it must exercise.
    pub(super) fn reports_idle_actions(&self) -> bool {
        self.options.demands_all_actions
            || self.config.properties.is_none()
            || !self.config.queries.is_empty()
    }

    /// Returns the evidence for the first step of a run that decides one of the queries.
    pub(super) fn first_evidence(&self, query: &Query, run: &ClusterTrace) -> Option<Evidence> {
        let Some(liveness) = &query.liveness else {
            return query.first_evidence(run, &*self.protocol());
        };
        let protocol = &*self.symmetry.watch(self.protocol());
        let (runs, every_run) =
            (self.graphs.of(liveness), self.config.fairness.demands_every_run_of_queries());
        query.first_evidence_in(run, Future { settings: &run.settings, protocol, runs, every_run })
    }

    pub(super) fn protocol(&self) -> SharedProtocol {
        self.options.mutant.clone().unwrap_or_else(|| Arc::new(Paper))
    }

    /// Builds the system to search. Its servers run the task's mutant if there is one, and otherwise `rules`.
    pub(super) fn system(&self, network: Network, rules: SharedProtocol) -> BoundedCluster {
        self.system_with_goals(network, rules, Query::goals(&self.config.queries))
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
            self.options.mutant.clone().unwrap_or(rules),
        );
        let goals = goals.cancelled_by(&self.cancellation);
        let system =
            system.with_queries(&self.config.queries, goals).skipping(self.options.skipped);
        let system = system.with_fair_graphs(Arc::clone(&self.graphs), self.config.fairness);
        let system = if self.tracks_pending { system.tracking_pending() } else { system };
        // A mutant may restart in a state that differs from its disk, so crashes and restarts must not be fused.
        if self.options.mutant.is_some() { system.with_restarts_apart() } else { system }
    }
}
