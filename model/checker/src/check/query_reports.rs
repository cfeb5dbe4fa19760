//! Derives the verdict on each query from the result of a search, with a counterexample or example run, and with notes
//! on what the verdict does not cover.

use itertools::Itertools as _;
use raft_explore::System as _;
use raft_trace::ClusterTrace;
use raft_view::properties::PropertySet;
use raft_view::verdict::{Network, Verdict};
use serde::Serialize;

use super::exploration::Explored;
use super::leads_to;
use super::liveness_reports::LivenessReport;
use super::plan::explore;
use super::task::Task;
use crate::cluster::Cluster;
use crate::config::trivial_queries::fixed_by_settings;
use crate::config::{BoundedConfig, Strategy};
use crate::fair_runs::Answer;
use crate::query::footprint::Aspect;
use crate::query::vacuity::{Horizon, failed_premise};
use crate::query::{Kind, Query};

/// The result for a query. The names of the fields are those of the JSON report.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct QueryReport {
    /// The name of the configuration.
    pub config: String,
    /// The query.
    #[serde(flatten)]
    pub query: Query,
    /// The verdict. A reachability query that no state satisfies is vacuous: the bounds miss the situation that they
    /// were meant to cover.
    pub verdict: Verdict,
    /// The reason, if the verdict is vacuous.
    pub reason: Option<String>,
    /// Notes on settings that limit what the verdict shows, each with the key that changes the setting.
    pub notes: Vec<String>,
    /// The values that decide the query in the last state of the run.
    pub values: Vec<String>,
    /// The path of the trace file for the run. The caller sets it when it writes that file.
    pub trace: Option<String>,
    /// For a liveness query, the answer with its assumption and its lasso.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub liveness: Option<LivenessReport>,
    /// A run that violates the query or, for a reachability query, reaches its goal. For a liveness query, it ends when
    /// the faults end.
    #[serde(skip)]
    pub run: Option<ClusterTrace>,
}

pub(super) fn reports(
    task: &Task<'_>,
    explored: &Explored,
    idle_actions: &[String],
) -> Vec<QueryReport> {
    let (config, goals) = (&task.config, Query::goals(&task.config.queries));
    let start = Cluster::boot(&config.settings, &*task.protocol());
    let horizon = Horizon::new(&config.settings, &config.bounds, &start);
    let was_true = |it: &_| goals.is_witnessed(it, explored.findings);
    let report = |query: &Query| {
        let (run, values) = deciding_run(task, query, explored).unzip();
        let (goal, is_exhaustive) = (&query.goal, explored.complete && !explored.violated);
        let exclusion = horizon.excludes(goal, true).map(|it| format!("{it} (see `{}`)", it.key));
        let is_excluded = exclusion.is_some();
        let bit = query.liveness.as_ref().map_or(goals.bit(goal), |it| goals.liveness_bit(it));
        let is_refuted = run.is_some() || explored.findings.broken & bit != 0;
        let liveness = query.liveness.as_ref();
        let liveness =
            liveness.map(|it| LivenessReport::new(task, task.graphs.of(it), explored, is_refuted));
        let undecided = liveness.as_ref().and_then(|it| it.own_reason());
        let (verdict, reason) = match query.kind {
            Kind::Invariant | Kind::Liveness if is_refuted => (Verdict::Violated, None),
            Kind::Reachable if run.is_some() || was_true(goal) => (Verdict::Holds, None),
            _ if !is_exhaustive || undecided.is_some() => (Verdict::Incomplete, None),
            Kind::Invariant | Kind::Liveness => {
                let idle = "the bounds ask for an action that never takes effect";
                let idle = idle_actions.first().map(|_| idle.to_owned());
                let reason = exclusion.or(idle).or_else(|| failed_premise(goal, was_true));
                (if reason.is_some() { Verdict::Vacuous } else { Verdict::Holds }, reason)
            }
            Kind::Reachable => {
                let otherwise = "no state within the bounds satisfies the query".to_owned();
                (Verdict::Vacuous, exclusion.or(Some(otherwise)))
            }
        };
        let notes = match (query.kind, verdict) {
            (_, Verdict::Violated) => note_on_majority(query, config).into_iter().collect(),
            (Kind::Reachable, Verdict::Holds) => Vec::new(),
            (_, Verdict::Vacuous) if is_excluded => Vec::new(),
            _ => fixed_by_settings(&Query::footprint([query]), config, &start)
                .iter()
                .map(|it| format!("With these settings, {}. Try {}.", it.what, it.key))
                .chain(query.blind_spots.iter().cloned())
                .collect(),
        };
        let (config, query, values) =
            (config.name.clone(), query.clone(), values.unwrap_or_default());
        QueryReport { config, query, verdict, reason, notes, values, trace: None, liveness, run }
    };
    task.config.queries.iter().map(report).collect()
}

/// Returns a likely reason why correct servers violate an invariant.
fn note_on_majority(query: &Query, config: &BoundedConfig) -> Option<String> {
    let has_non_voters = config.bounds.changes > 0 || config.settings.spares > 0;
    (Query::footprint([query]).sees(Aspect::Majority) && has_non_voters).then(|| {
        "`majority` counts all servers, also those that do not vote. For the voters of s, write `quorum v of s: ...`."
            .to_owned()
    })
}

/// Adds a run to a report that has a verdict but no run yet, by a second search that stops at the query's goal.
pub(super) fn add_run(report: &mut QueryReport, task: &Task<'_>) {
    let (decided, kind) = match report.query.kind {
        Kind::Reachable => (Verdict::Holds, Kind::Invariant),
        kind => (Verdict::Violated, kind),
    };
    if report.verdict != decided || report.run.is_some() {
        return;
    }
    let alone = task.with_queries(vec![Query { kind, ..report.query.clone() }]);
    let explored = explore(&alone, &mut |_| {});
    if let Some((run, values)) =
        explored.ok().and_then(|(it, _)| deciding_run(task, &report.query, &it))
    {
        (report.run, report.values) = (Some(run), values);
    }
}

/// Adds the loop to an answer of probability 1, by a second search that demands every fair run.
pub(super) fn add_loop(QueryReport { query, liveness, .. }: &mut QueryReport, task: &Task<'_>) {
    let Some(report) = liveness.as_mut().filter(|it| it.answer == Answer::ProbabilityOne) else {
        return;
    };
    let mut strict = task.with_queries(vec![query.clone()]);
    (strict.options.skipped, strict.config.fairness.every_run) = (PropertySet::all(), true);
    let Ok((mut explored, _)) = explore(&strict, &mut |_| {}) else {
        return;
    };
    leads_to::complete(&strict, &mut explored);
    if let Some((mut stem, _)) = deciding_run(&strict, query, &explored) {
        stem.about =
            format!("{} has a fair loop in which `{}` fails", task.config.name, query.text);
        report.add_lasso(task, Some(query), &stem);
    }
}

/// Adds the lasso to a violated liveness query, or withdraws the verdict if there is none.
pub(super) fn add_lasso(report: &mut QueryReport, task: &Task<'_>) {
    let (Some(liveness), Some(stem)) = (&mut report.liveness, &report.run) else { return };
    liveness.add_lasso(task, Some(&report.query), stem);
    if liveness.answer == Answer::Undecided {
        (report.verdict, report.run, report.values) = (Verdict::Incomplete, None, Vec::new());
    }
}

/// Replays the runs of a search on the plain cluster, and returns the first run that decides the query, truncated at
/// the deciding state. That state may lie within the script.
fn deciding_run(
    task: &Task<'_>,
    query: &Query,
    explored: &Explored,
) -> Option<(ClusterTrace, Vec<String>)> {
    let verb = if query.kind == Kind::Reachable { "reaches" } else { "violates" };
    let subject = query.name.clone().unwrap_or_else(|| format!("`{}`", query.text));
    let mut runs = explored.run.iter().map(|it| &it.actions).chain(&explored.other_runs);
    runs.find_map(|actions| {
        let mut run = ClusterTrace {
            settings: task.config.settings.clone(),
            about: format!("{} {verb} {subject}", task.config.name),
            actions: actions.clone(),
        };
        let evidence = task.first_evidence(query, &run)?;
        run.actions.truncate(evidence.step);
        Some((run, evidence.values))
    })
}

/// Returns whether symmetry reduction is still in effect, and a note for each reduction that the task disables.
pub(super) fn lost_reductions(task: &Task<'_>, network: Network) -> (bool, Vec<String>) {
    if task.strategy() == Strategy::Simulation {
        return (false, Vec::new());
    }
    let mut plain = task.with_queries(Vec::new());
    (plain.options.skipped, plain.options.mutant) = Default::default();
    let [usual, own] = [&plain, task].map(|it| it.system(network, it.protocol()));
    let (before, left) = (usual.renamings().len(), own.renamings().len());
    let named = Query::footprint(&task.config.queries).named.iter().join(", ");
    let symmetry = (task.options.symmetry && left < before).then(|| match left {
        1 => format!("Symmetry reduction is off, because a query names {named}."),
        _ => format!("Symmetry reduction excludes {named}, which a query names."),
    });
    let restarts = (usual.fuses_restarts() && !own.fuses_restarts()).then(|| {
        "A crash and its restart are separate steps, because a query can tell them apart."
            .to_owned()
    });
    (
        task.options.symmetry && (left > 1 || left == before),
        symmetry.into_iter().chain(restarts).collect(),
    )
}
