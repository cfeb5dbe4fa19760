//! The tables of `raftcheck check --coverage`.

use std::fmt::Write as _;

use raft_checker::check::{ActionCount, Report};
use raft_cli::quantity::count;
use serde::Serialize;

/// How often each kind of action took effect in a configuration, as JSON has it.
#[derive(Serialize)]
pub(crate) struct Coverage<'a> {
    config: &'a str,
    actions: &'a [ActionCount],
}

impl Coverage<'_> {
    /// Returns `None` unless the actions of a complete search were counted.
    pub(crate) fn of(Report { summary, action_counts, .. }: &Report) -> Option<Coverage<'_>> {
        (!action_counts.is_empty())
            .then(|| Coverage { config: &summary.name, actions: action_counts })
    }
}

/// Returns a table for each configuration whose search was complete.
pub(crate) fn tables(reports: &[Report]) -> String {
    let mut out = String::new();
    for report in reports {
        let name = &report.summary.name;
        let Some(Coverage { actions, .. }) = Coverage::of(report) else {
            let _ = writeln!(out, "\nNo coverage of {name}: its search has ended early.");
            continue;
        };
        let _ = writeln!(out, "\nCoverage of {name}, in distinct steps of one server:");
        let _ = writeln!(out, " {:30}{:>10}{:>14}", "action", "tried", "took effect");
        for ActionCount { action, tried, took_effect, .. } in actions {
            let _ = writeln!(out, " {action:30}{:>10}{:>14}", count(*tried), count(*took_effect));
        }
    }
    out + "\n"
}
