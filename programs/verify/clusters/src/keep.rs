//! The regression corpus of saved counterexamples: `cargo verify keep` adds a trace to it, and `cargo verify` replays
//! all its traces.

use std::path::{Path, PathBuf};

use raft_checker::config::BoundedConfig;
use raft_checker::evidence::mutants;
use raft_checker::fair_runs::Fairness;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::corpus::{self, Counterexample, EXTENSION, FOLDER, Recurrence};
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::Replay;
use raft_cli::clone;
use raft_cli::file::write_numbered;
use raft_cli::output::Output;
use raft_cli::text::{self, printable};
use raft_core::Paper;
use raft_support::quantity::counted;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::{ClusterTrace, Subject, TraceError};
use raft_verify::args::KeepArgs;
use raft_verify::claims::paragraph;
use raft_view::checklist::{Case, Skip};
use raft_view::ending::row;
use raft_view::exit_code::Exit;
use raft_view::table::table;

use crate::counterexample::ExplainedRun;
use crate::error::Error;
use crate::liveness::print_lasso;
use crate::queries::violating;

const DEAD: &str = "no step of this kept counterexample is possible; delete it, or keep a new one";

/// Copies a trace into the stored regression traces of the clone around the current directory, and reports whether the
/// current raft-core still fails on it.
pub fn run(KeepArgs { trace, name }: &KeepArgs) -> Result<Exit, Error> {
    let folder = &clone::path(FOLDER);
    if !folder.is_dir() {
        return Err(Error::unusable(folder, &"no such directory; run this in a clone"));
    }
    let (kept, subject) = read(trace)?;
    if subject.lasso.is_some_and(|marks| !marks.is_violation) {
        let reason = "not a counterexample: random timers leave its loop, so the property holds with probability 1";
        return Err(Error::unusable(trace, &reason));
    }
    if kept.is_dead(&Paper) {
        return Err(Error::unusable(
            trace,
            &"none of its steps is possible, so it would test nothing",
        ));
    }
    let of_file =
        if trace == Path::new("-") { "counterexample".to_owned() } else { text::name(trace) };
    let name = name.as_ref().unwrap_or(&of_file);
    if name.is_empty() || name.starts_with('.') || name.contains(['/', '\\']) {
        return Err(Error::unusable(name, &"not a file name; choose one with --name"));
    }
    let path = write_numbered(folder, name, EXTENSION, &kept.to_bytes())?;
    let mut out = Output::stdout();
    writeln!(out, "Kept as {}.", printable(&path.to_string_lossy()));
    let all = mutants::all();
    let with_mutant =
        all.iter().find(|it| Some(it.id.as_str()) == kept.mutant()).and_then(|mutant| {
            Some(format!("With the mutant {}, {}. ", mutant.id, kept.recurrence(mutant)?))
        });
    let now = match (kept.recurrence(&Paper), with_mutant) {
        (Some(recurrence), _) => format!("It FAILS now: {recurrence}."),
        (None, Some(with_mutant)) => with_mutant + "It passes with this raft-core.",
        (None, None) => {
            "It passes with this raft-core, so check that it fails with the bug.".to_owned()
        }
    };
    writeln!(
        out,
        "{}",
        wrap(
            &format!(
                "{now} `cargo verify` replays it from now on, and `cargo test` also does on the production node."
            ),
            ""
        )
    );
    out.finish()?;
    Ok(Exit::Fine)
}

/// A kept counterexample that fails again.
pub(crate) struct Regression {
    path: PathBuf,
    subject: Subject,
    recurrence: Recurrence,
}

impl Regression {
    /// Returns one line about it, for a report that has already shown the cause.
    pub(crate) fn line(&self) -> String {
        let line = format!("The kept counterexample {} fails too.", text::name(&self.path));
        wrap(&printable(&line), "") + "\n"
    }

    pub(crate) fn print(&self, out: &mut Output) -> Result<(), Error> {
        let trace = &self.recurrence.trace;
        let replay = Replay::run(&trace.settings, &trace.actions)
            .map_err(|error| Error::unusable(&self.path, &error))?;
        writeln!(out);
        if let Some(lasso) = lasso_of_query(trace, &self.subject) {
            print_lasso(out, &lasso, &Paper, "");
        } else if replay.violation().is_some() || replay.stuck.is_some() {
            ExplainedRun::new(trace, &replay, &Paper, None)
                .print_without_rules(out, terminal_width());
        } else {
            writeln!(out, "{}", table(violating(&replay), terminal_width(), out.has_colours()));
        }
        let verdict = format!(
            "X The kept counterexample {} fails: {}.",
            self.path.display(),
            self.recurrence
        );
        writeln!(out, "{}", wrap(&printable(&verdict), ""));
        Ok(())
    }
}

fn paths() -> Result<Vec<PathBuf>, Error> {
    let folder = clone::path(FOLDER);
    corpus::paths(&folder).map_err(|error| Error::unusable(&folder, &error))
}

/// Returns all kept counterexamples. Each runs its own variant, with the exceptions of the configurations of that variant.
fn kept(configs: &[BoundedConfig]) -> Result<Vec<(PathBuf, Counterexample, Subject)>, Error> {
    let mut all = Vec::new();
    for path in paths()? {
        let (mut kept, subject) = read(&path)?;
        for config in configs {
            kept.adopt_except(&config.settings);
        }
        all.push((path, kept, subject));
    }
    Ok(all)
}

fn first_failing(all: Vec<(PathBuf, Counterexample, Subject)>) -> Option<Regression> {
    all.into_iter().find_map(|(path, kept, subject)| {
        Some(Regression { path, subject, recurrence: kept.recurrence(&Paper)? })
    })
}

/// Replays the regression corpus, and returns the first trace that fails.
pub(crate) fn first_regression() -> Result<Option<Regression>, Error> {
    kept(&[]).map(first_failing)
}

/// The result of replaying the regression corpus, in which no trace fails.
pub(crate) struct Replayed {
    passed: usize,
    /// A case for each trace that could not be replayed.
    pub(crate) dead: Vec<Case>,
}

impl Replayed {
    pub(crate) fn row(&self) -> String {
        row("Regression tests", "pass", &counted(self.passed as u64, "kept counterexample"))
    }
}

/// Replays the regression corpus. If a trace fails, prints it with the verdict and returns `None`.
pub(crate) fn replay_all(
    out: &mut Output,
    configs: &[BoundedConfig],
) -> Result<Option<Replayed>, Error> {
    let all = kept(configs)?;
    let dead = all.iter().filter(|it| it.1.is_dead(&Paper)).map(|(path, ..)| {
        Case::skipped(&printable(&path.to_string_lossy()), Skip::NothingToCheck, DEAD)
    });
    let dead: Vec<Case> = dead.collect();
    let passed = all.len() - dead.len();
    let Some(regression) = first_failing(all) else { return Ok(Some(Replayed { passed, dead })) };
    regression.print(out)?;
    out.print(&paragraph(&format!(
        "VIOLATED: the kept counterexample {} fails again.",
        regression.path.display()
    )));
    Ok(None)
}

fn read(path: &Path) -> Result<(Counterexample, Subject), Error> {
    let text = text::read(path).map_err(|error| Error::unusable(path, &TraceError::from(error)))?;
    let kept = Counterexample::parse(&text).map_err(|error| Error::unusable(path, &error))?;
    Ok((kept, Subject::of(&text).unwrap_or_default()))
}

/// Returns a lasso that begins with `stem` and violates the subject's liveness query, if it has one.
fn lasso_of_query(stem: &ClusterTrace, subject: &Subject) -> Option<Lasso> {
    let text = subject.liveness.as_ref()?;
    let query = Query::parse(Kind::Liveness, text, stem.settings.servers).ok()?;
    // A kept lasso that random timers leave was found with every fair run demanded.
    let mut fairness = Fairness::default();
    fairness.probability_1 = !subject.lasso.is_some_and(|marks| marks.can_leave);
    Lasso::find(stem, Some(&query), &Paper, fairness).filter(|it| it.marks.is_violation)
}
