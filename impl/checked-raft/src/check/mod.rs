//! The test of a user's state. The state is its own specification: a server has to behave as a fresh copy that applies
//! the same commands one by one.

mod alone;
mod application;
mod cluster;
mod debug_text;
mod diagnosis;
mod draw;
mod excerpt;
mod experiments;
mod folder;
mod history;
mod instance;
mod mismatch;
mod race;
mod regressions;
mod results;
mod runtime;
mod shown;
mod shrink;
mod step;
mod subject;

use std::any::type_name;
use std::fmt;
use std::io::Write as _;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use proptest::strategy::{BoxedStrategy, Strategy};
use proptest::test_runner::{Config, RngSeed};
use raft_node_core::storage::directory::Directory;
use raft_support::printable::printable_line;
use rand::RngExt;

pub use cluster::Coverage;
pub use diagnosis::Cause;
use draw::{Drawn, Source};
use excerpt::{numbered_steps, window};
use instance::Instance;
use mismatch::{Mismatch, catching};
use shrink::Shrinking;
pub use step::Checkable;
use step::{RunOf, SHORT, Step, StepOf};
use subject::{FRESH_COPY, Subject};

use crate::context::OpenWith;
use crate::version_gate::Inspection;

/// The number of steps of a run in which queries race with the state machine.
/// A short batch is over before the other thread has had a turn.
const RACING_STEPS: usize = 300;

/// The number of characters that are shown of a line of a report, such as the message of a panic.
const LONGEST_LINE: usize = 800;

/// The number of runs that share the pause of a real second.
const PAUSED_RUNS: usize = 40;

/// Runs a property-based test of a state, with random commands, queries and faults. Call it from a `#[test]` or a
/// `#[tokio::test]`.
///
/// First, a single server goes through batching, snapshots, crashes and lost writes, and is compared with a *fresh
/// copy*: a new instance that applies the same commands one at a time. Then simulated clusters of production nodes add
/// partitions and membership changes, and their client histories must be linearizable. A failing run is shrunk and
/// saved in `raft-regressions/`, and later tests replay it.
///
/// It also prints a warning for each place in the command type where the version gate can miss a change. These warnings do not fail
/// the test.
///
/// Generate keys from a small set, so that commands interact. Use [`Check`] to change the settings.
///
/// # Panics
///
/// Panics if a run fails. The message shows the counterexample and the parts of the state that differ.
#[track_caller]
pub fn check<S: Checkable>(
    commands: impl Strategy<Value = S::Command> + 'static,
    queries: impl Strategy<Value = S::Query> + 'static,
) {
    if let Err(finding) = Check::<S>::new(commands, queries).run() {
        panic!("{finding}");
    }
}

/// Like [`check`], for a state that needs a context. Also detects results that depend on one server's context.
///
/// `context` is called whenever an instance starts, with a server number from 1 to 4. Derive everything that may differ
/// between servers from that number. Store files in the given directory, which persists across restarts.
///
/// # Panics
///
/// Panics if a run fails.
#[track_caller]
pub fn check_with<S: Checkable + OpenWith>(
    context: impl Fn(u64, &dyn Directory) -> S::Context + 'static,
    commands: impl Strategy<Value = S::Command> + 'static,
    queries: impl Strategy<Value = S::Query> + 'static,
) {
    if let Err(finding) = Check::<S>::with_context(context, commands, queries).run() {
        panic!("{finding}");
    }
}

/// A builder for running [`check`] with custom settings.
pub struct Check<S: Checkable> {
    subject: Subject<S>,
    commands: BoxedStrategy<S::Command>,
    queries: BoxedStrategy<S::Query>,
    runs_alone: usize,
    cluster_runs: usize,
    longest_run: usize,
    seed: u64,
    regressions: Option<PathBuf>,
}

/// A shrunk counterexample. Its `Display` output is the failure report.
#[derive(Clone)]
#[non_exhaustive]
pub struct Finding {
    /// The kind of bug.
    pub cause: Cause,
    /// The number of commands in the run.
    pub commands: usize,
    report: String,
}

impl<S: Checkable> Check<S> {
    /// Creates a test with the defaults: 3,000 single-server runs, 30 cluster runs and a random seed. A state that
    /// creates files when opened is slower, so its defaults are 100 and 5 runs.
    ///
    /// These variables of proptest change the defaults: `PROPTEST_CASES` (the single-server runs, and the cluster runs in
    /// proportion), `PROPTEST_RNG_SEED`, `PROPTEST_DISABLE_FAILURE_PERSISTENCE`, `PROPTEST_MAX_SHRINK_ITERS` and
    /// `PROPTEST_MAX_SHRINK_TIME`.
    ///
    /// # Panics
    ///
    /// Panics if `PROPTEST_CASES` is 0.
    pub fn new(
        commands: impl Strategy<Value = S::Command> + 'static,
        queries: impl Strategy<Value = S::Query> + 'static,
    ) -> Check<S> {
        let subject =
            Subject { open: Rc::new(|_, directory| S::open(directory)), has_context: false };
        Check::of(subject, commands.boxed(), queries.boxed())
    }

    /// Creates the test that [`check_with`] runs, with the same defaults.
    pub fn with_context(
        context: impl Fn(u64, &dyn Directory) -> S::Context + 'static,
        commands: impl Strategy<Value = S::Command> + 'static,
        queries: impl Strategy<Value = S::Query> + 'static,
    ) -> Check<S>
    where
        S: OpenWith,
    {
        let open = Rc::new(move |server, directory: Arc<dyn Directory>| {
            S::open_with(directory.clone(), context(server, &*directory))
        });
        Check::of(Subject { open, has_context: true }, commands.boxed(), queries.boxed())
    }

    fn of(
        subject: Subject<S>,
        commands: BoxedStrategy<S::Command>,
        queries: BoxedStrategy<S::Query>,
    ) -> Check<S> {
        let words = type_name::<S>().split(|it: char| !it.is_alphanumeric() && it != '_');
        let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
        // A state that cannot be opened fails in its first run.
        let has_files = || Ok(Instance::fresh(&subject, FRESH_COPY)?.has_files()?);
        let is_slow = runtime::blocking(|| catching(has_files)).unwrap_or(true);
        let (runs_alone, cluster_runs, longest_run) =
            if is_slow { (100, 5, 600) } else { (3000, 30, 3000) };
        let Config { cases, rng_seed, failure_persistence, .. } = Config::default();
        // Without its variable, `cases` is proptest's default, which is not ours.
        let is_set = std::env::var("PROPTEST_CASES").is_ok_and(|it| it.parse() == Ok(cases));
        assert!(!is_set || cases > 0, "PROPTEST_CASES is 0, so nothing would be tested");
        let cases = if is_set { cases as usize } else { runs_alone };
        Check {
            subject,
            commands,
            queries,
            runs_alone: cases,
            cluster_runs: cases.div_ceil(runs_alone / cluster_runs),
            longest_run,
            seed: if let RngSeed::Fixed(seed) = rng_seed { seed } else { rand::random() },
            regressions: failure_persistence.map(|_| format!("raft-regressions/{name}.ron").into()),
        }
    }

    /// Sets the number of short single-server runs. Unless it is 0, the test also includes long runs, runs in which
    /// queries race with commands, and runs that detect a dependence on the clock (which take one second).
    pub fn runs_alone(self, runs_alone: usize) -> Check<S> {
        Check { runs_alone, ..self }
    }

    /// Sets the number of cluster runs.
    pub fn cluster_runs(self, cluster_runs: usize) -> Check<S> {
        Check { cluster_runs, ..self }
    }

    /// Sets the length of the longest run: by default 3,000 steps, or 600 for a state that creates files. Choose a few
    /// times the number of steps that fills your largest cache or buffer. With 60 or fewer, all runs are short.
    pub fn longest_run(self, steps: usize) -> Check<S> {
        Check { longest_run: steps, ..self }
    }

    /// Sets the random seed, which makes the generated runs reproducible.
    pub fn seed(self, seed: u64) -> Check<S> {
        Check { seed, ..self }
    }

    /// Sets the regression file, which stores failing runs. With `None`, no runs are loaded or saved.
    pub fn regressions(self, regressions: Option<PathBuf>) -> Check<S> {
        Check { regressions, ..self }
    }

    /// Runs the test. A pass is not a proof: random runs cover only what the strategies can generate.
    ///
    /// # Errors
    ///
    /// Returns the first failing run, after shrinking it.
    ///
    /// # Panics
    ///
    /// Panics if the regression file cannot be read. Also panics, with the remedy, if the state blocks and the caller is
    /// a task of a current-thread tokio runtime.
    pub fn run(self) -> Result<Coverage, Finding> {
        for warning in Inspection::of::<S>().warnings {
            // The test harness would discard the `eprintln!` of a test that passes.
            let _ = writeln!(std::io::stderr(), "warning: {warning}");
        }
        runtime::blocking(|| self.replay_and_search())
    }

    fn replay_and_search(self) -> Result<Coverage, Finding> {
        if let Some(path) = &self.regressions {
            for run in regressions::read::<S>(path).unwrap_or_else(|why| panic!("{why}")) {
                // A hash map may have the right order by chance.
                let attempts = if run.steps.iter().any(Step::is_pause) { 1 } else { 8 };
                let tried = (0..attempts)
                    .try_for_each(|_| shrink::try_run(&self.subject, run.cluster, &run.steps))
                    .inspect_err(runtime::assert_not_caused_by_caller);
                let stored = format!("This run was replayed from {}.", path.display());
                tried.map_err(|mismatch| Finding::new(&self.subject, &run, &mismatch, &stored))?;
            }
        }
        let (run, mismatch) = match self.search() {
            Ok(coverage) => return Ok(coverage),
            Err((cluster, drawn, mismatch)) => {
                runtime::assert_not_caused_by_caller(&mismatch);
                Shrinking::of(&self.subject, cluster, drawn, mismatch)
            }
        };
        let stored = self.regressions.map(|path| match regressions::append::<S>(&path, &run) {
            Ok(()) => {
                format!("The run is stored in {}, and is tried first from now on.", path.display())
            }
            Err(error) => format!("Cannot save the failing run to {}: {error}.", path.display()),
        });
        Err(Finding::new(&self.subject, &run, &mismatch, &stored.unwrap_or_default()))
    }

    fn search(&self) -> Result<Coverage, Failed<S>> {
        let mut source = Source::new(self.commands.clone(), self.queries.clone(), self.seed);
        let mut coverage = Coverage::default();
        let steps = |drawn: &[Drawn<_, _>]| -> Vec<StepOf<S>> {
            drawn.iter().map(|drawn| drawn.step.clone()).collect()
        };
        let mut alone = |all: Vec<Vec<Drawn<_, _>>>| {
            coverage.runs_alone += all.len() as u64;
            let runs = all.iter().map(|drawn| steps(drawn)).collect::<Vec<_>>();
            let shown =
                alone::try_all(&self.subject, &runs.iter().map(Vec::as_slice).collect::<Vec<_>>());
            all.into_iter()
                .zip(shown)
                .try_for_each(|(drawn, it)| it.map_err(|it| (None, drawn, it)))
        };
        let short = SHORT.min(self.longest_run);
        // Short runs come first: they are cheap, and leave little to shrink.
        for number in 0..self.runs_alone {
            let longest = short.min(8 + number);
            let length = source.random.random_range(longest / 2..=longest);
            alone(vec![source.alone(length)])?;
        }
        if self.runs_alone > 0 {
            alone(
                (0..PAUSED_RUNS)
                    .map(|number| source.with_pause((4 + number).min(short.saturating_sub(1))))
                    .collect(),
            )?;
        }
        let one_in = |share: usize| (self.runs_alone / share).max(8).min(self.runs_alone);
        let long_runs = one_in(200);
        for left in (0..long_runs).rev() {
            // A third each has a quarter, a half and all of the length.
            let length = self.longest_run >> (3 * left / long_runs);
            if length > SHORT {
                alone(vec![source.long(length)])?;
            }
        }
        // A race shrinks badly, so all other bugs get their chance first.
        for _ in 0..one_in(100) {
            alone(vec![source.with_races(RACING_STEPS.min(self.longest_run))])?;
        }
        for _ in 0..self.cluster_runs {
            let (seed, drawn) = (source.random.random(), source.cluster(short));
            coverage.cluster_runs += 1;
            let tried = cluster::try_run(&self.subject, seed, &steps(&drawn), &mut coverage);
            tried.map_err(|mismatch| (Some(seed), drawn, mismatch))?;
        }
        Ok(coverage)
    }
}

/// A run that has failed: the seed of its cluster, its steps, and what it has shown.
type Failed<S> = (
    Option<u64>,
    Vec<Drawn<<S as crate::Replicated>::Command, <S as crate::Replicated>::Query>>,
    Mismatch,
);

impl Finding {
    fn new<S: Checkable>(
        subject: &Subject<S>,
        run: &RunOf<S>,
        mismatch: &Mismatch,
        stored: &str,
    ) -> Finding {
        let diagnosis = experiments::narrow(subject, run, mismatch.diagnosis);
        let (cause, what) = diagnosis.verdict();
        let steps: Vec<_> = run.steps.iter().map(ToString::to_string).collect();
        let layout = textwrap::Options::new(100).subsequent_indent("        ");
        let line = |line: &String| {
            textwrap::fill(&printable_line(&window(line, 0, LONGEST_LINE)), &layout)
        };
        let lines = |lines: Vec<String>| lines.iter().map(line).collect::<Vec<_>>().join("\n");
        let paragraphs = [
            format!("`{}` {what}.", type_name::<S>()),
            lines(numbered_steps(&steps)),
            lines(mismatch.lines.clone()),
            textwrap::fill(diagnosis.advice().unwrap_or_default(), 100),
            stored.to_owned(),
        ];
        let report =
            paragraphs.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("\n\n");
        let commands = run.steps.iter().filter(|step| matches!(step, Step::Command(..))).count();
        Finding { cause, commands, report }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.report)
    }
}

/// Prints the same report as `Display`, so that `unwrap` shows it.
impl fmt::Debug for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.report)
    }
}

impl std::error::Error for Finding {}
