//! Several runs at a time, each in a directory that is kept only if the run fails.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_chaos::{Plan, Programs, Report, Stop, Violation};
use raft_cli::interrupt::Interrupt;
use raft_cli::progress::{Progress, Share};
use serde::Serialize;

use crate::failure::Failure;
use crate::parallel_runs::{self, Next};

#[derive(Clone, Serialize)]
pub(super) struct Run {
    #[serde(flatten)]
    pub(super) report: Report,
    pub(super) files: Option<PathBuf>,
}

impl Run {
    pub(super) fn violation(&self) -> Option<&Violation> {
        let Some(Stop::Violated(violation)) = &self.report.stop else { return None };
        Some(violation)
    }
}

#[derive(Clone)]
pub(super) struct Runner {
    programs: Arc<Programs>,
    directory: PathBuf,
    pub(super) jobs: usize,
    pub(super) interrupt: Interrupt,
}

impl Runner {
    pub(super) fn new(programs: Programs, path: PathBuf, jobs: usize) -> Result<Runner, Failure> {
        let directory = std::fs::create_dir_all(&path).and_then(|()| path.canonicalize());
        let directory = directory.map_err(|source| Failure::Write { path, source })?;
        Ok(Runner { programs: Arc::new(programs), directory, jobs, interrupt: Interrupt::listen() })
    }

    pub(super) fn run(&self, plan: Plan, is_cancelled: impl Fn() -> bool) -> Result<Run, Failure> {
        let directory =
            tempfile::TempDir::with_prefix_in(format!("chaos-{}-", plan.seed), &self.directory);
        let directory =
            directory.map_err(|source| Failure::Write { path: self.directory.clone(), source })?;
        let is_cancelled = || self.interrupt.requested() || is_cancelled();
        let report = raft_chaos::run(plan, &self.programs, directory.path(), &is_cancelled);
        let has_failed = matches!(report.stop, Some(Stop::Violated(_) | Stop::Incomplete(_)));
        Ok(Run { report, files: has_failed.then(|| directory.keep()) })
    }

    /// Returns the runs in the order in which they have ended. A violation cancels the others, unless they `keep_going`.
    pub(super) fn run_all(
        &self,
        plans: &[Plan],
        keep_going: bool,
        mut show: impl FnMut(&Run),
    ) -> Result<Vec<Run>, Failure> {
        let (all, is_over) = (plans.len() as u64, Arc::new(AtomicBool::new(false)));
        let job = {
            let (runner, plans, is_over) = (self.clone(), plans.to_vec(), is_over.clone());
            move |number| {
                let plan = plans[usize::try_from(number).unwrap_or_default()].clone();
                runner.run(plan, || is_over.load(Ordering::Relaxed))
            }
        };
        let (mut runs, mut progress, mut next) = (Vec::new(), Progress::new(), Next::Begin);
        // An interrupted run ends by itself, and removes its files.
        parallel_runs::run(all, self.jobs, &Interrupt::default(), job, |result| {
            match &result {
                Some(Ok(run)) if !matches!(run.report.stop, Some(Stop::Cancelled)) => {
                    progress.clear();
                    show(run);
                    is_over.fetch_or(run.violation().is_some() && !keep_going, Ordering::Relaxed);
                }
                Some(_) => next = Next::BeginNoMore,
                None => {}
            }
            runs.extend(result);
            progress.show("runs:", Some(Share { done: runs.len() as u64, all }));
            next
        });
        progress.clear();
        runs.into_iter().collect()
    }
}
