//! The search for the few features that a violation needs.
//!
//! A run that passes proves little, since timing differs, so delta debugging would not do. Instead, many random subsets
//! of the smallest failing plan run at a time, and each that violates the same property takes its place.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use raft_chaos::{Feature, Kind, Plan, Report};
use raft_cli::interrupt::Interrupt;
use raft_cli::progress::Progress;

use super::runner::{Run, Runner};
use crate::failure::Failure;
use crate::parallel_runs::{self, Next};

/// Returns a run with fewer features that violates the same property, if one is found in time.
pub(super) fn fewest_features(
    runner: &Runner,
    failed: &Run,
    limit: Duration,
) -> Result<Option<Run>, Failure> {
    let (began, property) = (Instant::now(), failed.violation().map(|it| it.property));
    let best = Arc::new(Mutex::new(failed.report.clone()));
    let size = |it: &Report| it.plan.features.len();
    let job = {
        let (runner, best) = (runner.clone(), best.clone());
        move |_| {
            let best = || best.lock().unwrap_or_else(PoisonError::into_inner);
            let plan = subset(&best());
            let features = plan.features.len();
            runner.run(plan, || began.elapsed() >= limit || size(&best()) <= features.max(1))
        }
    };
    let (mut smallest, mut error, mut progress) = (None, None, Progress::new());
    let attempts = if limit.is_zero() { 0 } else { u64::MAX };
    parallel_runs::run(attempts, runner.jobs, &Interrupt::default(), job, |result| {
        let mut best = best.lock().unwrap_or_else(PoisonError::into_inner);
        let discarded = match result {
            Some(Ok(run))
                if run.violation().map(|it| it.property) == property
                    && size(&run.report) < size(&best) =>
            {
                *best = run.report.clone();
                smallest.replace(run)
            }
            other => other.and_then(|it| it.map_err(|it| error = Some(it)).ok()),
        };
        if let Some(files) = discarded.and_then(|it| it.files) {
            let _ = std::fs::remove_dir_all(files);
        }
        progress.show(format_args!("shrinking: {} features are left", size(&best)), None);
        let is_over = began.elapsed() >= limit || size(&best) <= 1 || runner.interrupt.requested();
        if is_over || error.is_some() { Next::BeginNoMore } else { Next::Begin }
    });
    progress.clear();
    error.map_or(Ok(smallest), Err)
}

/// Returns a plan with fewer features. It prefers those that were at work when the run failed.
fn subset(failed: &Report) -> Plan {
    let Plan { target, features, .. } = &failed.plan;
    let odds = |it: &Feature| match it.kind() {
        _ if failed.last_round.contains(it) => 0.75,
        Kind::Setting => 0.5,
        _ if features.len() > 8 => 0.1,
        _ => 0.5,
    };
    loop {
        let kept = features.iter().copied().filter(|it| rand::random_bool(odds(it))).collect();
        if kept != *features || features.is_empty() {
            return Plan::new(rand::random::<u32>().into(), *target, &kept);
        }
    }
}
