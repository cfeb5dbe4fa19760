//! The result of one configuration as a case of a checklist.

use itertools::Itertools as _;
use raft_checker::check::Report;
use raft_cli::options::shell_word;
use raft_view::checklist::Case;

use crate::queries;

/// `probable` lists the properties that hold only with probability 1, each after the name of its configuration.
pub(crate) fn of_configuration(whole: &Report, probable: &[(&str, String)]) -> Case {
    let report = &whole.summary;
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
    let liveness = whole.recovery.iter().chain(whole.queries.iter().flat_map(|it| &it.liveness));
    let details =
        replay.into_iter().chain(liveness.map(|it| it.assumption.clone()).unique()).join("\n");
    Case::checked(&report.name, report.verdict.exit(), &message).with_details(details)
}
