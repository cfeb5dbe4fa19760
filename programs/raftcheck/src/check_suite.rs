//! The result of `raftcheck check` as a list of cases.

use itertools::Itertools as _;
use raft_checker::check::Report;
use raft_cli::options::shell_word;
use raft_verify_clusters::queries;
use raft_verify_clusters::verdict::{Total, exit, liveness};
use raft_view::exit_code::Exit;

use crate::suite::{Case, Suite};

/// Returns a case for each configuration, and one for a difference from the baseline.
pub(crate) fn suite(total: &Total<'_>, skipped: &[Case]) -> Suite {
    let probable = total.only_with_probability_one();
    let case = |whole @ Report { summary: report, .. }: &Report| {
        let query = whole.queries.iter().find(|it| it.verdict == report.verdict);
        let reason = (report.property.map(|it| it.name().to_owned()))
            .or_else(|| report.incomplete_because.as_ref().map(ToString::to_string))
            .or_else(|| query.map(queries::headline));
        let mut message =
            [Some(report.verdict.name()), reason.as_deref()].into_iter().flatten().join(": ");
        let probable = probable.iter().filter(|it| it.0 == report.name).map(|it| &it.1).join(", ");
        if !probable.is_empty() {
            message =
                format!("{} (only with probability 1: {probable})", message.trim_end_matches('.'));
        }
        let replay = report.trace.as_ref().map(|it| format!("raftcheck replay {}", shell_word(it)));
        let assumptions = liveness(whole).map(|it| it.assumption.clone());
        let details = replay.into_iter().chain(assumptions.unique()).join("\n");
        Case::new(&report.name, exit(report.verdict), &message, details)
    };
    let other = |name, exit, message| Case::new(name, exit, message, String::new());
    let mut cases = total.reports.iter().map(case).collect_vec();
    cases.extend(total.not_begun.iter().map(|name| other(name, Exit::Incomplete, "not started")));
    cases.extend(
        total
            .changes
            .first()
            .map(|_| other("baseline", Exit::Changed, "results differ from the baseline")),
    );
    cases.extend_from_slice(skipped);
    let seconds = total.summaries().map(|report| report.seconds).sum();
    Suite { command: "check".to_owned(), seconds, cases, ..Suite::default() }
}

/// Returns a skipped case for each part of a check that its verdict does not cover.
pub(crate) fn skipped(checked: &Report, script_warning: Option<&str>) -> Vec<Case> {
    let case =
        |what: &str, why: &str| Case::skipped(&format!("{}: {what}", checked.summary.name), why);
    let in_part = checked.merged.iter().flat_map(|it| &it.unchecked);
    let why = "not checked in every state; it needs whole states, which --strategy exact has";
    let of_mutant = (checked.lines_skipped_by_mutant > 0)
        .then_some("the mutant makes some of its lines impossible");
    (in_part.map(|it| case(it.name(), why)))
        .chain(checked.except.iter().map(|it| case(it.name(), "left out by `except`")))
        .chain(script_warning.or(of_mutant).map(|why| case("script", why)))
        .collect()
}
