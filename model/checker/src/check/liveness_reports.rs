//! Derives the answer to a liveness property from a search, and adds the lasso that shows it.

use raft_explore::any_network::Scale;
use raft_explore::control::{Control, StopReason};
use raft_trace::ClusterTrace;
use raft_view::properties::Property;
use serde::Serialize;

use super::engine::explore;
use super::exploration::Explored;
use super::task::{Options, Task};
use crate::node_properties::fair_runs::{Answer, FairRuns, Fairness, Outcome};
use crate::query::Query;
use crate::runs::lasso::Lasso;
use crate::search::bounded_cluster::broken_properties;

const NOT_VISITED: &str = "not every state was visited";
const TOO_LARGE: &str = "the fair runs have too many states; restrict them with --deliveries rounds, or lower the bounds";
const UNBOUNDED: &str = "terms, logs or messages grow without bound in the fair runs, in a way that the search cannot fold";
const UNCONFIRMED: &str =
    "the search found a loop, but could not repeat it with the real terms and indexes";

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
    pub reason: Option<String>,
    /// The path of the trace file for the lasso. The caller sets it when it writes that file.
    pub trace: Option<String>,
    /// The violation, or the loop because of which the property holds only with probability 1. It is missing if the
    /// limits left no time, or if the search was distributed or had checkpoints.
    #[serde(skip)]
    pub lasso: Option<Lasso>,
    /// Why the property is undecided although the search of the cluster was not stopped.
    #[serde(skip)]
    pub(super) own_reason: Option<&'static str>,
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
            assumption: task.fairness.assumption(),
            fairness: task.fairness,
            reason: None,
            trace: None,
            lasso: None,
            own_reason: None,
        };
        if is_violated {
            report.answer = Answer::Violated;
        } else if !explored.complete || explored.violated {
            (report.answer, report.reason) = (Answer::Undecided, Some(NOT_VISITED.to_owned()));
        } else if outcome.is_undecided() {
            report.leave_undecided(if outcome.has(Outcome::ABORTED) {
                TOO_LARGE
            } else {
                UNBOUNDED
            });
        }
        report
    }

    fn leave_undecided(&mut self, reason: &'static str) {
        (self.answer, self.reason, self.own_reason) =
            (Answer::Undecided, Some(reason.to_owned()), Some(reason));
    }

    /// Adds the lasso after `stem`. A violation stands only if the real servers can repeat it.
    pub(super) fn add_lasso(
        &mut self,
        task: &Task<'_>,
        query: Option<&Query>,
        stem: &ClusterTrace,
        control: &Control,
    ) {
        let liveness = query.and_then(|it| it.liveness.as_ref());
        let runs = liveness.map_or(&task.graphs.recoveries.0, |it| task.graphs.of(it));
        let lasso = task
            .cancellation
            .during(control, || Lasso::find_in(runs, stem, query, &*task.protocol()));
        self.lasso = lasso.filter(|it| it.marks.is_violation == (self.answer == Answer::Violated));
        if self.lasso.is_none() && self.answer == Answer::Violated {
            self.leave_undecided(control.stopped().map_or(UNCONFIRMED, StopReason::sentence));
        }
    }
}

/// Returns the answer to `can-recover`, if the task checks it.
pub(super) fn of_recovery(
    task: &Task<'_>,
    explored: &Explored,
    control: &Control,
) -> Option<LivenessReport> {
    (task.config.recover && !task.skipped.contains(Property::CanRecover)).then_some(())?;
    let stem = stem_of_recovery(task, explored);
    let is_violated = stem.is_some()
        || broken_properties(explored.findings.broken).contains(Property::CanRecover);
    let mut report = LivenessReport::new(task, &task.graphs.recoveries.0, explored, is_violated);
    if let Some(stem) = stem {
        report.add_lasso(task, None, &stem, control);
    }
    Some(report)
}

/// Adds the loop to an answer of probability 1, by a second search that demands every fair run.
pub(super) fn add_loop_of_recovery(
    report: &mut LivenessReport,
    task: &Task<'_>,
    options: Options,
    control: &Control,
) {
    let strict = Task { queries: &[], ..task.demanding_every_run() };
    let explored = explore(&strict, options, &Scale::default(), control, &mut |_| {});
    if let Some(mut stem) = explored.ok().and_then(|(it, _)| stem_of_recovery(task, &it)) {
        stem.about = format!("{} has a fair loop that does not recover", task.config.name);
        report.add_lasso(task, None, &stem, control);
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
