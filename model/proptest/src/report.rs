//! The message of a failed test.

use std::path::{self, Path};
use std::sync::Mutex;

use raft_checker::runs::corpus::EXTENSION;
use raft_checker::runs::explanation::explain_clauses;
use raft_checker::runs::lenient::{LenientRun, Violation};
use raft_checker::runs::replay::Replay;
use raft_checker::runs::trace_file;
use raft_cli::file::write_numbered;
use raft_cli::options::shell_word;
use raft_core::Paper;
use raft_support::printable::printable;
use raft_support::text_width::WIDTH;
use raft_trace::Subject;
use raft_view::properties::PropertySet;
use raft_view::run::Run;
use raft_view::table::table;

/// Tests that fail at the same time would choose the same file name.
static SAVING: Mutex<()> = Mutex::new(());

/// Shows a run of raft-core as a table, with its violation. Saves its trace, and says what to do with that.
pub fn describe(run: &LenientRun<'_>) -> String {
    let replay = Replay::run(&run.settings, &run.actions).expect("these actions were just done");
    let (mut shown, steps) = (Run::from(&replay), replay.steps.len());
    let (name, verdict, command) = match &run.violation {
        Some(Violation::Property(property)) => {
            let keep = "To keep it as a regression test:\n    cargo verify keep";
            (property.name(), explain_clauses(&replay, &run.settings, &Paper, WIDTH), keep)
        }
        Some(Violation::Condition(reason)) => {
            shown.violation = steps.checked_sub(1).map(|last| (last, PropertySet::default()));
            shown.contradicted = None;
            let when = if steps == 0 {
                "in the initial state".to_owned()
            } else {
                format!("after step {steps}")
            };
            let reason = printable(reason).replace('\n', "\n    ");
            let verdict = format!("X Your property fails {when}:\n    {reason}\n");
            (
                "property",
                verdict,
                "To step through it in a browser:\n    raftcheck replay --html run.html",
            )
        }
        None => unreachable!("only a run that fails is described"),
    };
    let trace = run.trace(format!("A random run violates {name}"));
    let bytes = trace_file::to_bytes(&trace, Subject::default());
    let _turn = SAVING.lock();
    let saved =
        write_numbered(Path::new(trace_file::FOLDER), &format!("random-{name}"), EXTENSION, &bytes);
    let advice = match saved {
        Ok(path) => {
            let path = path::absolute(&path).unwrap_or(path);
            format!("{command} {}", shell_word(&path.to_string_lossy()))
        }
        Err(error) => format!("No trace was saved: {error}."),
    };
    format!(
        "A property fails in this shrunk run:\n\n{}\n{verdict}\n{advice}",
        table(shown, WIDTH, false)
    )
}
