//! The runs that have failed before. Each is a trace, which is replayed leniently, so it outlives the fix of its bug.

mod location;

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::panic::Location;
use std::path::{self, Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use proptest::test_runner::Config;
use raft_checker::runs::corpus::{self, Counterexample, EXTENSION};
use raft_checker::runs::lenient::{LenientRun, Test, Violation};
use raft_checker::runs::trace_file;
use raft_core::Paper;
use raft_view::checklist::{Case, Checklist, Skip};

use crate::verdict::describe_gaps;
use raft_support::file::write_numbered;
use raft_support::printable::printable_line;
use raft_support::text::{self, shell_word};
use raft_support::text_width::wrap;
use raft_trace::{ClusterTrace, Subject};

use crate::progress::print;
use crate::report::describe;
use crate::shrink::{Admits, shrink};
use location::Directories;

/// The maximum number of runs in a directory. A test that is expected to fail finds its stored run, and adds no more.
const MAX_STORED: usize = 100;

/// Tests that fail at the same time would choose the same file name, or read a file that is half written.
static FILES: Mutex<()> = Mutex::new(());

/// The files and directories that need no further warning: a check of this process has tried or reported them.
static SETTLED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The directories of the stored runs, if there are any.
#[derive(Clone)]
pub(crate) struct Regressions(Option<Directories>);

impl Regressions {
    /// Like proptest, shares the runs among the tests of a source file.
    pub(crate) fn of_source(caller: &Location<'_>) -> Regressions {
        Regressions(is_enabled().then(|| Directories::of_source(caller.file())))
    }

    pub(crate) fn in_directory(directory: Option<PathBuf>) -> Regressions {
        Regressions(directory.filter(|_| is_enabled()).map(Directories::only))
    }

    /// Tries the stored runs that a check admits, and warns of all others. Returns the runs, or the report of the first
    /// that fails, or of a directory that no test tries.
    pub(crate) fn replay(
        &self,
        test: Test<'_>,
        admits: Admits<'_>,
    ) -> Result<Vec<ClusterTrace>, String> {
        if let Some(orphan) = self.0.iter().flat_map(|it| &it.orphans).next() {
            return Err(format!(
                "{}\n{}",
                printable_line(&orphan.to_string_lossy()),
                wrap(ORPHAN, "    ")
            ));
        }
        let mut passed = Vec::new();
        for (path, stored) in self.read()? {
            let possible = Test::of(&Paper).run_actions(&stored.settings, &stored.actions);
            let trace = possible.trace(stored.about);
            if !admits(&trace) {
                warn(&path, NOT_ADMITTED);
                continue;
            }
            let run = test.run_actions(&trace.settings, &trace.actions);
            if run.violation.is_some() {
                settle(&path);
                return Err(format!("A stored run fails.\n{}", self.report(run, admits)));
            }
            let (left, all) = (trace.actions.len(), stored.actions.len());
            if left == 0 && all > 0 {
                let why = "no step of this stored run is possible any more; delete its file";
                let name = printable_line(&path.to_string_lossy());
                let case = Case::skipped(&name, Skip::NothingToCheck, why);
                return Err(describe_gaps(&Checklist::from_iter([case])));
            }
            if left < all {
                let words =
                    format!("Only {left} of the {all} steps of this stored run are still possible");
                warn(&path, &format!("{words}, {STALE}"));
            }
            settle(&path);
            passed.push(trace);
        }
        Ok(passed)
    }

    fn read(&self) -> Result<Vec<(PathBuf, ClusterTrace)>, String> {
        let Some(Directories { own, former, .. }) = &self.0 else { return Ok(Vec::new()) };
        let unreadable = |path: &Path, error: &dyn std::error::Error| {
            format!(
                "Cannot read the stored runs: {}: {error}. Repair or remove it.",
                path.display()
            )
        };
        let _turn = FILES.lock();
        let mut runs = Vec::new();
        for directory in std::iter::once(own).chain(former) {
            let paths = match corpus::paths(directory) {
                Err(it) if matches!(it.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                    continue;
                }
                listed => listed.map_err(|error| unreadable(directory, &error))?,
            };
            for path in paths {
                let text = text::read(&path).map_err(|it| unreadable(&path, &it))?;
                // A counterexample is a trace whose settings are valid.
                Counterexample::parse(&text).map_err(|it| unreadable(&path, &it))?;
                let trace = trace_file::parse(&text).map_err(|it| unreadable(&path, &it))?;
                runs.push((path, trace));
            }
        }
        Ok(runs)
    }

    /// Shrinks a run that fails, stores it, and describes it.
    pub(crate) fn report(&self, run: LenientRun<'_>, admits: Admits<'_>) -> String {
        self.report_found(run, admits, false)
    }

    /// Like [`report`](Regressions::report), but takes a shortest run as it is.
    pub(crate) fn report_found(
        &self,
        run: LenientRun<'_>,
        admits: Admits<'_>,
        is_shortest: bool,
    ) -> String {
        let again = run.test.run_actions(&run.settings, &run.actions);
        if again.violation.is_none() || again.actions != run.actions {
            return NOT_DETERMINISTIC.to_owned();
        }
        let (run, kind) =
            if is_shortest { (run, "shortest") } else { (shrink(run, admits), "shrunk") };
        let advice = match run.violation {
            Some(Violation::Property(_)) => {
                "To keep it in a clone of raft-core:\n    cargo verify keep"
            }
            _ => STEP_THROUGH,
        };
        let (table, stored) = (describe(&run), self.store(&run, advice));
        format!("A property fails in this {kind} run:\n\n{table}\n{stored}")
    }

    /// Stores a run. Returns the words about that, which end with a command for its file.
    pub(crate) fn store(&self, run: &LenientRun<'_>, command: &str) -> String {
        let Some(Directories { own: directory, .. }) = &self.0 else {
            return "The run is not stored.".to_owned();
        };
        let trace = run.trace("A run that has failed a property test".to_owned());
        let _turn = FILES.lock();
        if corpus::paths(directory).is_ok_and(|it| it.len() >= MAX_STORED) {
            return format!(
                "The run is not stored: {} has {MAX_STORED} runs. Remove some.",
                directory.display()
            );
        }
        match write_numbered(
            directory,
            "run",
            EXTENSION,
            &trace_file::to_bytes(&trace, Subject::default()),
        ) {
            Ok(path) => {
                let path = shell_word(&path::absolute(&path).unwrap_or(path).to_string_lossy());
                format!(
                    "The run is stored, and is tried first from now on. Commit its file.\n{command} {path}"
                )
            }
            Err(error) => format!("The run is not stored: {error}."),
        }
    }
}

fn is_enabled() -> bool {
    Config::default().failure_persistence.is_some()
}

/// Returns whether the path was not settled before.
fn settle(path: &Path) -> bool {
    SETTLED.lock().unwrap_or_else(PoisonError::into_inner).insert(path.to_owned())
}

/// A warning does not fail the test: another test may try the run, and the fix of a bug often removes its last steps.
fn warn(path: &Path, words: &str) {
    if settle(path) {
        let path = printable_line(&path.to_string_lossy());
        print(&format!("warning: {path}\n{}", wrap(words, "    ")));
    }
}

const ORPHAN: &str = "No test tries these stored runs, because the package has no source file of that name with a \
    property. Move them to the directory of their test's file, or remove them.";

const NOT_ADMITTED: &str = "This stored run is not tried by a check, because it is outside that check's size or \
    bounds. If no other check in its source file tries it, add one that does, or remove the run.";

const STALE: &str = "so it can no longer be replayed in full. That is expected if a fix prevents those steps. \
    Otherwise it may no longer reach its bug: restore the bug to store a new run, and remove this one.";

const NOT_DETERMINISTIC: &str = "The property is not deterministic: a run failed only once. To remember earlier steps, \
    use\nProperty::with_history.";

const STEP_THROUGH: &str = "To step through it in a browser:\n    raftcheck replay --html run.html";
