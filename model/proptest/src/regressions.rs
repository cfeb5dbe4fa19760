//! The runs that have failed before. Each is a trace, which is replayed leniently, so it outlives the fix of its bug.

use std::io::ErrorKind;
use std::panic::Location;
use std::path::{self, Path, PathBuf};
use std::sync::Mutex;

use itertools::Itertools as _;
use proptest::test_runner::Config;
use raft_checker::runs::corpus::{self, Counterexample, EXTENSION};
use raft_checker::runs::lenient::{LenientRun, Test, Violation};
use raft_checker::runs::trace_file;
use raft_core::Paper;
use raft_support::file::write_numbered;
use raft_support::text::shell_word;
use raft_trace::{ClusterTrace, Subject};

use crate::report::describe;
use crate::shrink::{Admits, shrink};

/// The most runs of a directory. A test that is expected to fail finds its stored run, and adds no more.
const MOST_STORED: usize = 100;

/// Tests that fail at the same time would choose the same file name, or read a file that is half written.
static FILES: Mutex<()> = Mutex::new(());

/// The directory of the stored runs, if there is one.
#[derive(Clone)]
pub(crate) struct Regressions(Option<PathBuf>);

impl Regressions {
    /// Like proptest, shares the runs among the tests of a source file.
    pub(crate) fn of_source(caller: &Location<'_>) -> Regressions {
        let source = caller.file().trim_end_matches(".rs").split(['/', '\\', ':']);
        let name = source.filter(|it| !matches!(*it, "" | "." | "..")).join("-");
        Regressions::in_directory(Some(Path::new("proptest-regressions").join(name)))
    }

    pub(crate) fn in_directory(directory: Option<PathBuf>) -> Regressions {
        Regressions(directory.filter(|_| Config::default().failure_persistence.is_some()))
    }

    /// Tries the stored runs that a check admits. Returns them, or the report of the first that fails.
    pub(crate) fn replay(
        &self,
        test: Test<'_>,
        admits: Admits<'_>,
    ) -> Result<Vec<ClusterTrace>, String> {
        let mut passed = self.read()?;
        passed.retain(|it| admits(it));
        for ClusterTrace { settings, actions, .. } in &passed {
            let run = test.run_actions(settings, actions);
            if run.violation.is_some() {
                return Err(format!("A stored run fails.\n{}", self.report(run, admits)));
            }
        }
        Ok(passed)
    }

    fn read(&self) -> Result<Vec<ClusterTrace>, String> {
        let Some(directory) = &self.0 else { return Ok(Vec::new()) };
        let unreadable = |path: &Path, error: &dyn std::error::Error| {
            format!(
                "Cannot read the stored runs: {}: {error}. Repair or remove it.",
                path.display()
            )
        };
        let _turn = FILES.lock();
        let paths = match corpus::paths(directory) {
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                Vec::new()
            }
            listed => listed.map_err(|error| unreadable(directory, &error))?,
        };
        let read = |path: &PathBuf| Counterexample::read(path).map_err(|it| unreadable(path, &it));
        paths.iter().map(|path| Ok(read(path)?.run(&Paper))).collect()
    }

    /// Shrinks a run that fails, stores it, and describes it.
    pub(crate) fn report(&self, run: LenientRun<'_>, admits: Admits<'_>) -> String {
        let again = run.test.run_actions(&run.settings, &run.actions);
        if again.violation.is_none() || again.actions != run.actions {
            return "The property is not deterministic: a run failed only once. To compare a state with the one before \
                    it, use Property::of_steps."
                .to_owned();
        }
        let run = shrink(run, admits);
        let advice = match run.violation {
            Some(Violation::Property(_)) => {
                "To keep it in a clone of raft-core:\n    cargo verify keep"
            }
            _ => STEP_THROUGH,
        };
        format!("{}\n{}", describe(&run), self.store(&run, advice))
    }

    /// Stores a run. Returns the words about that, which end with a command for its file.
    pub(crate) fn store(&self, run: &LenientRun<'_>, command: &str) -> String {
        let Some(directory) = &self.0 else { return "The run is not stored.".to_owned() };
        let trace = run.trace("A run that has failed a property test".to_owned());
        let _turn = FILES.lock();
        if corpus::paths(directory).is_ok_and(|it| it.len() >= MOST_STORED) {
            return format!(
                "The run is not stored: {} has {MOST_STORED} runs. Remove some.",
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

const STEP_THROUGH: &str = "To step through it in a browser:\n    raftcheck replay --html run.html";
