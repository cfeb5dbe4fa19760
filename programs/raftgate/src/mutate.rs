//! `raftgate mutate`: mutation testing. Changes lines of raft-core, one at a time, and names the changes that no test
//! notices.

mod cargo_mutants;
mod explanations;
mod mutation;
mod page;

use std::path::{Path, PathBuf};

use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_comparison::{Functions, record};
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;

use self::cargo_mutants::{CargoMutants, RECORDED, Tests};
use self::explanations::{EXPLANATIONS, Explanations};
use self::mutation::{Mutation, Outcome};
use crate::failure::Failure;
use crate::files::{create_folder, read, write};
use crate::repository::{CORE, git, root, target};

/// The page of the results for all of raft-core.
const PAGE: &str = "specs/mutations.md";

/// The cases that a changed core answers for the comparison. A core that is not noticed takes some seconds for them.
const RECORDED_CASES: usize = 40_000;

/// Mutate raft-core one line at a time, and report the mutations that survive its tests.
///
/// Runs cargo-mutants on a copy of the sources, and installs it into the target directory if it is missing. Exits with
/// 5 if a mutation survives and is not explained in specs/mutations.toml, or if specs/mutations.md is out of date.
/// Exits with 6 if not all mutations were tested.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Mutate only the lines changed since this commit
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
    /// Skip the mutations that the last run killed; useful after adding tests
    #[arg(long)]
    resume: bool,
    /// Write specs/mutations.md
    #[arg(long, conflicts_with = "since")]
    write: bool,
    /// Use the cases of `raftgate compare` instead of the tests; does not require Lean
    #[arg(long)]
    compare: bool,
}

pub(crate) fn run(args: &Args) -> Result<Exit, Failure> {
    // Ctrl-C reaches cargo-mutants as well. This program stays, to save the outcomes so far.
    let _interrupt = Interrupt::listen();
    let root = root()?;
    let explanations = Explanations::read(&root, args.compare)?;
    let unreadable = |source| Failure::Read { path: root.clone(), source };
    let functions = args.compare.then(|| Functions::read(&root)).transpose().map_err(unreadable)?;
    let (mutations, obstacle) = try_all(args, &root, &explanations, functions.as_ref())?;
    let mut out = Output::stdout();
    if let Some(obstacle) = obstacle {
        writeln!(out, "INCOMPLETE: cargo-mutants {obstacle}.");
        out.finish()?;
        return Ok(Exit::Incomplete);
    }
    let mut is_fine = print(&mut out, &mutations, &explanations, args.compare);
    if args.since.is_none() {
        for change in explanations.unused(&mutations) {
            let text = format!(
                "Remove from {EXPLANATIONS}, as the mutation is now caught or gone: {change}"
            );
            writeln!(out, "{}", wrap(&text, ""));
            is_fine = false;
        }
        let (path, old) = (root.join(PAGE), read(&root.join(PAGE)).unwrap_or_default());
        let page = match &functions {
            Some(functions) => {
                let outside = mutations.iter().filter(|it| it.outcome == Outcome::Outside);
                let outside = outside.filter_map(|it| Some(it.function(functions)?.name.as_str()));
                page::with_comparison(&old, &mutations, &explanations, &outside.collect())
            }
            None => page::with_tests(&old, &mutations, &explanations),
        };
        if args.write {
            write(&path, &page)?;
        } else if old != page {
            let also = if args.compare { " --compare" } else { "" };
            writeln!(out, "{PAGE} is out of date: run `raftgate mutate{also} --resume --write`.");
            is_fine = false;
        }
    }
    out.finish()?;
    Ok(if is_fine { Exit::Fine } else { Exit::Vacuous })
}

/// Returns the changes with their outcomes, and the reason if not all were tried. With `functions`, the comparison
/// judges them.
fn try_all(
    args: &Args,
    root: &Path,
    explanations: &Explanations,
    functions: Option<&Functions>,
) -> Result<(Vec<Mutation>, Option<&'static str>), Failure> {
    let folder = target(root).join("raftgate/mutate");
    create_folder(&folder)?;
    let diff = args.since.as_ref().map(|since| write_diff(root, since, &folder)).transpose()?;
    let tool = CargoMutants::find_or_install(root, &folder, diff)?;
    let mut mutations = tool.list()?;
    let judge = if args.compare { "compared-" } else { "" };
    let last_run = folder
        .join(format!("{judge}{}.json", if args.since.is_some() { "changed" } else { "all" }));
    if args.resume {
        resume(&mut mutations, &last_run)?;
    }
    let tried = if let Some(functions) = functions {
        let compared = functions.compared();
        for mutation in &mut mutations {
            if mutation.function(functions).is_some_and(|it| !compared.contains(&it)) {
                mutation.outcome = Outcome::Outside;
            }
        }
        let path = folder.join(RECORDED);
        std::fs::write(&path, record(RECORDED_CASES))
            .map_err(|source| Failure::Write { path, source })?;
        tool.try_unnoticed(mutations.iter_mut(), Tests::Comparison)
    } else {
        // The golden scripts notice most changes, in a fraction of the time of all tests.
        tool.try_unnoticed(mutations.iter_mut(), Tests::Golden).and_then(|()| {
            // Random tests with false inputs may or may not notice a harmless change, and the page must not vary.
            let open = mutations.iter_mut().filter(|mutation| explanations.of(mutation).is_none());
            tool.try_unnoticed(open, Tests::All)
        })
    };
    write(&last_run, &serde_json::json!(mutations).to_string())?;
    Ok((mutations, tried.err()))
}

fn write_diff(root: &Path, since: &str, folder: &Path) -> Result<PathBuf, Failure> {
    let plain = ["diff", "--no-color", "--no-ext-diff", "--src-prefix=a/", "--dst-prefix=b/"];
    let mut diff = git(root, &[&plain[..], &[since, "--", CORE]].concat())?;
    // A new file is in no diff until it is added.
    for file in git(root, &["ls-files", "--others", "--exclude-standard", CORE])?.lines() {
        let text = read(&root.join(file))?;
        let lines = text.lines().count();
        let head = format!("diff --git a/{file} b/{file}\n--- /dev/null\n+++ b/{file}\n");
        diff.extend([head, format!("@@ -0,0 +1,{lines} @@\n")]);
        diff.extend(text.lines().flat_map(|line| ["+", line, "\n"]));
    }
    let path = folder.join("changed.diff");
    write(&path, &diff)?;
    Ok(path)
}

/// Takes over the outcomes of the last run, for lines that are still the same.
fn resume(mutations: &mut [Mutation], last_run: &Path) -> Result<(), Failure> {
    let known = read(last_run).ok().and_then(|text| serde_json::from_str(&text).ok());
    let missing = format!("no results of an earlier run in {}", last_run.display());
    let known: Vec<Mutation> = known.ok_or_else(|| Failure::input(missing, "omit --resume"))?;
    for mutation in mutations {
        let is_same = |old: &&Mutation| old.name == mutation.name && old.line == mutation.line;
        mutation.outcome = known.iter().find(is_same).map_or(Outcome::Unnoticed, |old| old.outcome);
    }
    Ok(())
}

/// Prints the changes that are neither noticed nor explained, and a verdict. Returns whether there are none.
fn print(
    out: &mut Output,
    mutations: &[Mutation],
    explanations: &Explanations,
    compares: bool,
) -> bool {
    let with = |outcome| mutations.iter().filter(move |mutation| mutation.outcome == outcome);
    let (explained, open): (Vec<_>, Vec<_>) =
        with(Outcome::Unnoticed).partition(|mutation| explanations.of(mutation).is_some());
    for Mutation { name, line, .. } in &open {
        writeln!(out, "\n{}\n    {line}", wrap(name, ""));
    }
    let verdict = if open.is_empty() { "WATCHED" } else { "UNNOTICED" };
    let (judge, remedy) = if compares {
        let outside = with(Outcome::Outside).count();
        (
            format!("differential testing, {outside} are out of its scope"),
            "cases to conformance/comparison/src/far",
        )
    } else {
        ("a test".to_owned(), "a test to model/core/tests")
    };
    let summary = format!(
        "{verdict}: of {} mutations, {} fail {judge}, {} do not compile, {} are explained, and {} \
         survive unexplained.",
        mutations.len(),
        with(Outcome::Noticed).count(),
        with(Outcome::DoesNotCompile).count(),
        explained.len(),
        open.len()
    );
    writeln!(out, "\n{}", wrap(&summary, ""));
    if !open.is_empty() {
        writeln!(out, "Add {remedy}, or an explanation to {EXPLANATIONS}.");
    }
    open.is_empty()
}
