//! The regression corpus of saved counterexamples: `cargo verify keep` adds a trace to it, and `cargo verify` replays
//! all its traces.

use std::path::Path;

use raft_checker::evidence::mutants;
use raft_checker::node_properties::fair_runs::Fairness;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::corpus::{self, Counterexample, EXTENSION, FOLDER};
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::Replay;
use raft_cli::file::write_numbered;
use raft_cli::output::Output;
use raft_cli::text::{self, printable};
use raft_core::Paper;
use raft_support::quantity::counted;
use raft_support::text_width::{terminal_width, wrap};
use raft_trace::{ClusterTrace, Subject, TraceError};
use raft_verify::args::KeepArgs;
use raft_view::exit_code::Exit;
use raft_view::table::table;

use crate::counterexample::ExplainedRun;
use crate::error::Error;
use crate::liveness::print_lasso;
use crate::queries::violating;

/// Copies a trace into the stored regression traces of the repository in the current directory, and reports whether the
/// current raft-core still fails on it.
pub fn run(KeepArgs { trace, name }: &KeepArgs) -> Result<Exit, Error> {
    let folder = Path::new(FOLDER);
    if !folder.is_dir() {
        return Err(Error::unusable(folder, &"no such directory; run this in the root of a clone"));
    }
    let (kept, subject) = read(trace)?;
    if subject.lasso.is_some_and(|marks| !marks.is_violation) {
        let reason = "not a counterexample: random timers leave its loop, so the property holds with probability 1";
        return Err(Error::unusable(trace, &reason));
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

/// Replays every trace in the regression corpus, stopping at and printing the first failure. Returns whether all traces
/// pass.
pub(crate) fn replay_all(out: &mut Output) -> Result<bool, Error> {
    let paths =
        corpus::paths(Path::new(FOLDER)).map_err(|error| Error::unusable(FOLDER, &error))?;
    for path in &paths {
        let (kept, subject) = read(path)?;
        let Some(recurrence) = kept.recurrence(&Paper) else { continue };
        let replay = Replay::run(&recurrence.trace.settings, &recurrence.trace.actions)
            .map_err(|error| Error::unusable(path, &error))?;
        writeln!(out);
        if let Some(lasso) = lasso_of_query(&recurrence.trace, &subject) {
            print_lasso(out, &lasso, &Paper, "");
        } else if replay.violation().is_some() || replay.stuck.is_some() {
            let run = ExplainedRun::new(&recurrence.trace, &replay, &Paper, None);
            run.print_without_rules(out, terminal_width());
        } else {
            writeln!(out, "{}", table(violating(&replay), terminal_width(), out.has_colours()));
        }
        let verdict = format!("X The kept counterexample {} fails: {recurrence}.", path.display());
        writeln!(out, "{}", wrap(&printable(&verdict), ""));
        return Ok(false);
    }
    writeln!(
        out,
        "Regression tests: replayed {}, and none fails.\n",
        counted(paths.len() as u64, "kept counterexample")
    );
    Ok(true)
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
    fairness.every_run = subject.lasso.is_some_and(|marks| marks.can_leave);
    Lasso::find(stem, Some(&query), &Paper, fairness).filter(|it| it.marks.is_violation)
}
