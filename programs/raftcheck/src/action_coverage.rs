//! The tables of `raftcheck check --coverage`.

use std::fmt::Write as _;

use raft_checker::check::ActionCount;
use raft_cli::quantity::count;
use raft_view::verdict::Report;
use serde::Serialize;

/// How often each kind of action took effect in a configuration.
#[derive(Serialize)]
pub(crate) struct Coverage {
    pub(crate) config: String,
    pub(crate) actions: Vec<ActionCount>,
}

/// Returns a table for each configuration whose search was complete.
pub(crate) fn tables(all: &[Coverage], reports: &[Report]) -> String {
    let mut out = String::new();
    for Report { name, .. } in reports {
        let Some(Coverage { actions, .. }) = all.iter().find(|it| it.config == *name) else {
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
