//! The message of a failed test.

use itertools::Itertools as _;
use raft_checker::fair_runs::Fairness;
use raft_checker::runs::explanation::explain_clauses;
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::lenient::{LenientRun, Violation};
use raft_checker::runs::replay::Replay;
use raft_core::Paper;
use raft_support::printable::printable;
use raft_support::text_width::{WIDTH, wrapped};
use raft_view::properties::{Property, PropertySet};
use raft_view::run::Run;
use raft_view::table::table;

/// Shows a run of raft-core as a table, with its violation. A violation of `can-recover` is shown as a lasso.
///
/// # Panics
///
/// If it has none.
pub fn describe(run: &LenientRun<'_>) -> String {
    match run.violation.as_ref().expect("only a run that fails is described") {
        Violation::Condition(reason) => describe_end(run, "Your property fails", reason),
        Violation::Invariant { text, values } => {
            describe_end(run, "An invariant is violated", &describe_query(text, values))
        }
        Violation::Property(property) => {
            let replay = replay(run);
            let verdict = explain_clauses(&replay, &run.settings, &Paper, WIDTH);
            let find = || Lasso::find(&run.trace(String::new()), None, &Paper, Fairness::default());
            let Some(lasso) = (*property == Property::CanRecover).then(find).flatten() else {
                return with_table(Run::from(&replay), &verdict);
            };
            let mut whole = lasso.run(&Paper);
            (whole.violation, whole.contradicted) = (replay.violation(), replay.contradicted());
            with_table(whole, &(verdict + &lasso.explain(WIDTH)))
        }
    }
}

/// Shows a run as a table, and what is wrong at its end.
pub(crate) fn describe_end(run: &LenientRun<'_>, what: &str, details: &str) -> String {
    let (mut shown, steps) = (Run::from(&replay(run)), run.actions.len());
    shown.violation = steps.checked_sub(1).map(|last| (last, PropertySet::default()));
    shown.contradicted = None;
    let when =
        if steps == 0 { "in the initial state".to_owned() } else { format!("after step {steps}") };
    let details = printable(details.trim_end()).replace('\n', "\n    ");
    with_table(shown, &format!("X {what} {when}:\n    {details}\n"))
}

/// Shows the text of a query, and the values that decide it.
pub(crate) fn describe_query(text: &str, values: &[String]) -> String {
    let lines = wrapped(text, WIDTH - 4).into_iter();
    lines.chain(values.iter().map(|it| format!("    {it}"))).join("\n")
}

fn replay(run: &LenientRun<'_>) -> Replay {
    run.replay().expect("these actions were just done")
}

fn with_table(run: Run, verdict: &str) -> String {
    format!("{}\n{verdict}", table(run, WIDTH, false))
}
