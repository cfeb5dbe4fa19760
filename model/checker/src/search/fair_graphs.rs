//! The graphs of fair runs of one check: one for `can-recover`, and one for each liveness query. All searches of the
//! check share them, so a second search for a counterexample finds its answers ready.

use std::sync::Arc;

use raft_explore::Findings;

use crate::config::BoundedConfig;
use crate::fair_runs::cancellation::Cancellation;
use crate::fair_runs::{FairRuns, Fairness, MAX_STATES, Outcome};
use crate::node_properties::can_recover::KnownRecoveries;
use crate::query::Query;
use crate::query::formula::Liveness;

/// The bits of [`Findings::witnessed`] that record the outcome of a liveness check. Checkpoints and other processes get
/// the findings but not the graphs, so they learn the outcome from these bits. The bits do not say which property had
/// the outcome.
const SHARED: [(Outcome, u64); 2] = [(Outcome::LOOP, 1 << 63), (Outcome::UNBOUNDED, 1 << 62)];

pub(crate) struct FairGraphs {
    pub(crate) recoveries: KnownRecoveries,
    queries: Vec<(Liveness, FairRuns)>,
}

impl FairGraphs {
    pub(crate) fn new(
        config: &BoundedConfig,
        queries: &[Query],
        (fairness, symmetry, max_states): (Fairness, bool, usize),
        cancellation: &Arc<Cancellation>,
    ) -> FairGraphs {
        let renamings = if symmetry { config.renamings() } else { Vec::new() };
        let graph = |renamings| {
            FairRuns::new(fairness, renamings, Arc::clone(cancellation)).limited_to(max_states)
        };
        let of_query = |liveness: Liveness| {
            let mut renamings = renamings.clone();
            renamings.retain(|it| liveness.named.iter().all(|id| it.id(*id) == *id));
            (liveness, graph(renamings))
        };
        let queries = Query::all_liveness(queries).into_iter().map(of_query).collect();
        FairGraphs { recoveries: KnownRecoveries(graph(renamings)), queries }
    }

    /// Returns the graphs of a configuration without queries, under the default settings.
    pub(crate) fn without_queries(config: &BoundedConfig) -> Arc<FairGraphs> {
        Arc::new(FairGraphs::new(
            config,
            &[],
            (Fairness::default(), true, MAX_STATES),
            &Arc::default(),
        ))
    }

    /// Returns the graph of one of the check's queries.
    pub(crate) fn of(&self, liveness: &Liveness) -> &FairRuns {
        let found = self.queries.iter().find(|(it, _)| it == liveness);
        &found.expect("every query of a check has a graph").1
    }
}

/// Encodes an outcome as bits of [`Findings::witnessed`].
pub(crate) fn as_witnesses(outcome: Outcome) -> u64 {
    let outcome = if outcome.is_undecided() { outcome | Outcome::UNBOUNDED } else { outcome };
    SHARED.iter().filter(|(flag, _)| outcome.has(*flag)).map(|(_, bit)| bit).sum()
}

/// Returns the union of the outcomes that [`as_witnesses`] has recorded.
pub(crate) fn recorded_outcome(findings: Findings) -> Outcome {
    SHARED
        .iter()
        .filter(|(_, bit)| findings.witnessed & bit != 0)
        .fold(Outcome::REACHED, |all, (flag, _)| all | *flag)
}
