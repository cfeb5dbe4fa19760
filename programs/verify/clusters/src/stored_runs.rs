//! Saves the runs that belong to the result of a check.

use raft_checker::check::{LivenessReport, Report};
use raft_checker::evidence::mutants::Mutant;
use raft_checker::runs::corpus::EXTENSION;
use raft_cli::file::FileError;
use raft_trace::Subject;
use raft_view::properties::Property;
use raft_view::verdict::Verdict;

use crate::counterexample::Traces;
use crate::error::Error;
use crate::queries;

/// Saves all runs of a check, and records their paths in its report. `with_loop` adds the lasso that shows why `can-recover` holds
/// only with probability 1.
pub fn store_runs(
    report: &mut Report,
    with_loop: bool,
    mutant: Option<&Mutant>,
    traces: &Traces,
) -> Result<(), Error> {
    let of_properties = traces.store(report).and_then(|()| {
        report.recovery.as_mut().filter(|_| with_loop).map_or(Ok(()), |it| store_loop(it, traces))
    });
    let of_queries =
        report.queries.iter_mut().try_for_each(|it| queries::store(it, mutant, traces));
    let violated = report.queries.iter().find(|it| it.verdict == Verdict::Violated);
    report.summary.trace = report.summary.trace.take().or_else(|| violated?.trace.clone());
    of_properties?;
    of_queries
}

fn store_loop(recovery: &mut LivenessReport, traces: &Traces) -> Result<(), FileError> {
    let Some(lasso) = recovery.lasso.as_ref().filter(|it| !it.marks.is_violation) else {
        return Ok(());
    };
    let name = format!("{}-{}", recovery.config, Property::CanRecover.name());
    let path = traces.store_file(&name, EXTENSION, &lasso.to_bytes(Subject::default()))?;
    recovery.trace = path.map(|it| it.display().to_string());
    Ok(())
}
