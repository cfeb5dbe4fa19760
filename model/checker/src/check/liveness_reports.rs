//! Derives the answer to a liveness property from a search, and adds the lasso that shows it.

use raft_trace::ClusterTrace;
use raft_view::properties::Property;
use raft_view::verdict::Incomplete;
use serde::Serialize;

use super::exploration::Explored;
use super::plan::explore;
use super::task::Task;
use crate::fair_runs::{Answer, FairRuns, Fairness, Multiplication, Outcome};
use crate::query::Query;
use crate::runs::lasso::Lasso;
use crate::search::bounded_cluster::broken_properties;

/// The answer to `can-recover` or to a liveness query. The names of the fields are those of the JSON report.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct LivenessReport {
    /// The name of the configuration.
    pub config: String,
    /// The answer.
    pub answer: Answer,
    /// The assumption under which the answer is true, in whole sentences.
    pub assumption: String,
    /// The settings that are part of the assumption.
    pub fairness: Fairness,
    /// The reason, if the answer is undecided.
    pub reason: Option<Incomplete>,
    /// The path of the trace file for the lasso. The caller sets it when it writes that file.
    pub trace: Option<String>,
    /// The violation, or the loop because of which the property holds only with probability 1. It is missing if the
    /// limits left no time, or if the search was distributed or had checkpoints.
    #[serde(skip)]
    pub lasso: Option<Lasso>,
    /// The step that multiplies messages, if the answer is undecided because of one.
    #[serde(skip)]
    pub multiplication: Option<Multiplication>,
}

impl LivenessReport {
    /// Returns the answer that follows from the graph of the property's fair runs.
    pub(super) fn new(
        task: &Task<'_>,
        runs: &FairRuns,
        explored: &Explored,
        is_violated: bool,
    ) -> LivenessReport {
        let outcome = runs.seen() | explored.outcome_elsewhere;
        let mut report = LivenessReport {
            config: task.config.name.clone(),
            answer: if outcome.has(Outcome::LOOP) {
                Answer::ProbabilityOne
            } else {
                Answer::EveryFairRun
            },
            assumption: task.config.fairness.assumption(),
            fairness: task.config.fairness,
            reason: None,
            trace: None,
            lasso: None,
            multiplication: None,
        };
        if is_violated {
            report.answer = Answer::Violated;
        } else if !explored.complete || explored.violated {
            report.leave_undecided(Incomplete::Unfinished);
        } else if outcome.is_undecided() {
            report.multiplication = runs.multiplication();
            report.leave_undecided(if outcome.has(Outcome::ABORTED) {
                Incomplete::FairRunsTooLarge
            } else {
                Incomplete::FairRunsUnbounded
            });
        }
        report
    }

    fn leave_undecided(&mut self, reason: Incomplete) {
        (self.answer, self.reason) = (Answer::Undecided, Some(reason));
    }

    /// Returns why the property is undecided although the search of the cluster has finished.
    pub(super) fn own_reason(&self) -> Option<&Incomplete> {
        self.reason.as_ref().filter(|it| **it != Incomplete::Unfinished)
    }

    /// Adds the lasso after `stem`. A violation stands only if the real servers can repeat it.
    pub(super) fn add_lasso(
        &mut self,
        task: &Task<'_>,
        query: Option<&Query>,
        stem: &ClusterTrace,
    ) {
        let liveness = query.and_then(|it| it.liveness.as_ref());
        let runs = liveness.map_or(&task.graphs.recoveries.0, |it| task.graphs.of(it));
        let lasso = task
            .cancellation
            .during(task.control, || Lasso::find_in(runs, stem, query, &*task.protocol()));
        self.lasso = lasso.filter(|it| it.marks.is_violation == (self.answer == Answer::Violated));
        if self.lasso.is_none() && self.answer == Answer::Violated {
            self.leave_undecided(
                task.control.stopped().map_or(Incomplete::LoopUnconfirmed, Incomplete::Stopped),
            );
        }
    }
}

/// Returns the answer to `can-recover`, if the task checks it.
pub(super) fn of_recovery(task: &Task<'_>, explored: &Explored) -> Option<LivenessReport> {
    (task.config.recover && !task.options.skipped.contains(Property::CanRecover)).then_some(())?;
    let stem = stem_of_recovery(task, explored);
    let is_violated = stem.is_some()
        || broken_properties(explored.findings.broken).contains(Property::CanRecover);
    let mut report = LivenessReport::new(task, &task.graphs.recoveries.0, explored, is_violated);
    if let Some(stem) = stem {
        report.add_lasso(task, None, &stem);
    }
    Some(report)
}

/// Adds the loop to an answer of probability 1, by a second search that demands every fair run.
pub(super) fn add_loop_of_recovery(report: &mut LivenessReport, task: &Task<'_>) {
    let mut strict = task.with_queries(Vec::new());
    strict.config.fairness.every_run = true;
    let explored = explore(&strict, &mut |_| {});
    if let Some(mut stem) = explored.ok().and_then(|(it, _)| stem_of_recovery(task, &it)) {
        stem.about = format!("{} has a fair loop that does not recover", task.config.name);
        report.add_lasso(task, None, &stem);
    }
}

fn stem_of_recovery(task: &Task<'_>, explored: &Explored) -> Option<ClusterTrace> {
    let run = explored
        .run
        .as_ref()
        .filter(|it| broken_properties(it.broken).contains(Property::CanRecover))?;
    let about = format!("{} breaks {}", task.config.name, Property::CanRecover.name());
    Some(ClusterTrace {
        settings: task.config.settings.clone(),
        about,
        actions: run.actions.clone(),
    })
}
