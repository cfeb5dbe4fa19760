//! Runs cargo-mutants on raft-core.

use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use raft_cli::cargo::cargo;
use raft_cli::output::complain;
use raft_support::process::output;

use super::mutation::{Mutation, Outcome};
use crate::failure::Failure;

/// Other releases make other changes.
const VERSION: &str = "27.1.0";

/// Each job builds in a copy of its own.
const MAX_JOBS: usize = 4;

/// The exit codes of a run that came to its end: all caught, some missed, some did not end.
const ENDED: [i32; 3] = [0, 2, 3];

/// The file of the recording, in the folder of the results.
pub(super) const RECORDED: &str = "comparison.postcard";

/// The tests that judge a change.
#[derive(Clone, Copy)]
pub(super) enum Tests {
    Golden,
    All,
    /// The cases of the comparison with the model, from a recording.
    Comparison,
}

pub(super) struct CargoMutants<'a> {
    program: PathBuf,
    root: &'a Path,
    folder: &'a Path,
    /// Limits the changes to the lines of a diff.
    diff: Option<PathBuf>,
}

impl<'a> CargoMutants<'a> {
    /// Finds the program in `folder` or on the path, or installs it into `folder`.
    pub(super) fn find_or_install(
        root: &'a Path,
        folder: &'a Path,
        diff: Option<PathBuf>,
    ) -> Result<CargoMutants<'a>, Failure> {
        let own = folder.join("bin/cargo-mutants");
        let found = [own.clone(), "cargo-mutants".into()].into_iter().find(|it| has_version(it));
        if found.is_none() {
            complain(format!("Installing cargo-mutants {VERSION} into {}.", folder.display()));
            let mut install = cargo();
            install.args(["install", "cargo-mutants", "--locked", "--debug", "--version", VERSION]);
            install
                .arg("--root")
                .arg(folder)
                .env_remove("RUSTFLAGS")
                .env_remove("RUSTC_WORKSPACE_WRAPPER");
            if !install.status().is_ok_and(|status| status.success()) {
                return Err(failed("cannot be installed"));
            }
        }
        Ok(CargoMutants { program: found.unwrap_or(own), root, folder, diff })
    }

    /// Returns the changes that it can make.
    pub(super) fn list(&self) -> Result<Vec<Mutation>, Failure> {
        let mut list = self.command();
        let listed = output(list.args(["--list", "--colors=never"]).stderr(Stdio::inherit()));
        let listed = listed.map_err(|_| failed("cannot list the mutations"))?;
        let named = |name| {
            let unknown =
                || failed(&format!("listed {name:?}, which matches no line of raft-core"));
            Mutation::named(self.root, name).ok_or_else(unknown)
        };
        listed.lines().map(named).collect()
    }

    /// Tries the changes that are not noticed so far. Notes their outcomes, also if it returns the reason why
    /// it has not tried all.
    pub(super) fn try_unnoticed<'m>(
        &self,
        all: impl Iterator<Item = &'m mut Mutation>,
        tests: Tests,
    ) -> Result<(), &'static str> {
        let mut open: Vec<_> = all.filter(|it| it.outcome == Outcome::Unnoticed).collect();
        if open.is_empty() {
            return Ok(());
        }
        let of_core = ["--package=checked-raft-core", "--tests"];
        let recording = ["--package=raft-comparison-case", "--test=recording"];
        let (which, target, filter) = match tests {
            Tests::Golden => ("the golden scripts", of_core, Some("golden::")),
            Tests::All => ("all tests of raft-core", of_core, None),
            Tests::Comparison => ("the differential test", recording, None),
        };
        complain(format!("Testing {} mutations with {which}.", open.len()));
        let results = self.folder.join("mutants.out");
        let _ = std::fs::remove_dir_all(&results);
        let jobs = std::thread::available_parallelism().map_or(1, NonZero::get).min(MAX_JOBS);
        let mut run = self.command();
        run.env(raft_comparison::RECORDING, self.folder.join(RECORDED));
        run.args(target.map(|argument| format!("--cargo-arg={argument}")));
        run.args(["--profile=mutations", "--cap-lints=true", "--gitignore=true"]);
        run.args(["--minimum-test-timeout=5", &format!("--jobs={jobs}"), "--output"])
            .arg(self.folder);
        run.args(open.iter().map(|mutation| format!("--re=^{}$", escaped(&mutation.name))));
        // The long runs notice that something differs, and not that it is wrong.
        run.args(["--", "--", "--skip=long_runs"]).args(filter);
        let code = run.stdout(std::io::stderr()).status().ok().and_then(|status| status.code());
        for (list, outcome) in [
            ("caught.txt", Outcome::Noticed),
            ("timeout.txt", Outcome::Noticed),
            ("unviable.txt", Outcome::DoesNotCompile),
        ] {
            let names = std::fs::read_to_string(results.join(list)).unwrap_or_default();
            let listed = open.iter_mut().filter(|it| names.lines().any(|name| name == it.name));
            listed.for_each(|mutation| mutation.outcome = outcome);
        }
        match code {
            Some(code) if ENDED.contains(&code) => Ok(()),
            Some(4) if matches!(tests, Tests::Comparison) => {
                Err("needs a raftgate built from the current raft-core sources: rebuild raftgate")
            }
            Some(4) => Err(
                "needs passing tests before it mutates: run `cargo test-crate checked-raft-core`",
            ),
            _ => Err("did not finish; continue with --resume"),
        }
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command
            .args(["mutants", "--package=checked-raft-core", "--no-shuffle"])
            .current_dir(self.root);
        // Each job builds within its own copy of the sources, whatever directories the user has configured. Each
        // change is built on top of the last one.
        command.env("CARGO_TARGET_DIR", "target").env("CARGO_BUILD_BUILD_DIR", "target");
        command.env("CARGO_INCREMENTAL", "1");
        command.env_remove("BLESS").env_remove("UPDATE_GOLDENFILES");
        if let Some(diff) = &self.diff {
            command.arg("--in-diff").arg(diff);
        }
        command
    }
}

fn has_version(program: &Path) -> bool {
    let said = output(Command::new(program).args(["mutants", "--version"]));
    said.is_ok_and(|said| said.trim_end().ends_with(VERSION))
}

/// Returns a regular expression that matches a text.
fn escaped(text: &str) -> String {
    let escape = |letter| r"\.+*?()|[]{}^$".contains(letter).then_some('\\');
    text.chars().flat_map(|letter| escape(letter).into_iter().chain([letter])).collect()
}

fn failed(what: &str) -> Failure {
    Failure::input(format!("cargo-mutants {what}"), "see the output above")
}
