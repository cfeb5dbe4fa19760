//! `raftcheck prove`: lets Lean check the proof in `specs/proof`.
//!
//! Lean works on a copy of the sources, so that nothing of an earlier build counts. Its exit code is not enough: it
//! accepts `sorry` and new axioms. So the [statement](crate::statement) of this program is put into the copy. It
//! states the theorems again, and asks what they rest on.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use raft_cli::file::FileError;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::Progress;
use raft_cli::text::printable;
use raft_support::columns::table;
use raft_support::process::ProcessGroup;
use raft_support::text_width::wrap;
use raft_view::exit_code::Exit;
use raft_view::obligations::Obligation;

use crate::args::ProveArgs;
use crate::failure::{Failure, print};
use crate::statement;

/// The theorems, and what each says.
const THEOREMS: [(&str, &str); 3] = [
    ("safe", "the obligations give Figure 3 and linearizable reads"),
    ("not_vacuous", "they allow leaders in turn, a change of members, a commit and a read"),
    ("each_is_needed", "without any one of them, there is a run with damage"),
];

/// The axioms of Lean's own logic.
const AXIOMS: [&str; 3] = ["propext", "Classical.choice", "Quot.sound"];

/// The most lines of Lean's output that are shown.
const MOST_LINES: usize = 60;

/// Why there is no proof.
enum NotProved {
    /// Lean has refused it, with this output.
    Refused(String),
    Stopped,
}

pub(crate) fn run(args: &ProveArgs) -> Result<Exit, Failure> {
    let toolchain = fs::read_to_string(args.proof.join("lean-toolchain"));
    let toolchain = toolchain.map_err(|_| Failure::NoProof { folder: args.proof.clone() })?;
    let version = toolchain.trim().rsplit(":v").next().unwrap_or_default();
    let differences = statement::differences(&args.proof);
    if !differences.is_empty() {
        return another_statement(&args.proof, &differences);
    }
    let failed = |source| FileError::Write { path: std::env::temp_dir(), source };
    let copy = tempfile::tempdir().map_err(failed)?;
    copy_sources(&args.proof, copy.path())
        .map_err(|source| Failure::Read { path: args.proof.clone(), source })?;
    statement::write(copy.path()).map_err(failed)?;

    let (began, interrupt) = (Instant::now(), Interrupt::listen());
    let lean = Lean { args, folder: copy.path(), version, began, interrupt };
    let checked = match lean.run(&["build"])? {
        Ok(_) => lean.run(&["env", "lean", "Check.lean"])?.and_then(only_usual_axioms),
        failed => failed.map(drop),
    };
    let mut out = Output::stdout();
    let exit = match checked {
        Ok(()) => {
            out.print(&proved(began.elapsed().as_secs_f64()));
            Exit::Fine
        }
        Err(NotProved::Refused(output)) => {
            let lines = output.lines().filter(|line| !line.starts_with(['✔', '⚠']));
            for line in lines.filter(|line| !line.starts_with("trace:")).take(MOST_LINES) {
                writeln!(out, "{}", printable(line));
            }
            writeln!(out, "\nNOT PROVED: see above. The proof is written for Lean {version}.");
            Exit::Violated
        }
        Err(NotProved::Stopped) => {
            writeln!(
                out,
                "INCOMPLETE: the time limit or an interrupt came first. Nothing is proved."
            );
            Exit::Incomplete
        }
    };
    out.finish()?;
    Ok(exit)
}

fn another_statement(folder: &Path, differences: &[&str]) -> Result<Exit, Failure> {
    let sentence = format!(
        "NOT PROVED: the statement in {} is not the one that this program was built with. These files are missing \
         or differ: {}. If you have changed the statement, build the program from the same sources: \
         `cargo run --release -- prove`.",
        folder.display(),
        differences.join(", ")
    );
    print(&format!("{}\n", wrap(&sentence, ""))).map(|_| Exit::Violated)
}

/// Copies a folder without its hidden files, which are what Lean has built.
fn copy_sources(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::create_dir(&target)?;
            copy_sources(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

struct Lean<'a> {
    args: &'a ProveArgs,
    folder: &'a Path,
    version: &'a str,
    began: Instant,
    interrupt: Interrupt,
}

impl Lean<'_> {
    /// Runs Lean's build tool, and returns what it has printed.
    fn run(&self, arguments: &[&str]) -> Result<Result<String, NotProved>, Failure> {
        let (lake, log) = (&self.args.lake, self.folder.join(".output"));
        let no_log = |source| FileError::Write { path: log.clone(), source };
        let no_prover =
            |source| Failure::NoProver { lake: lake.clone(), source, version: self.version.into() };
        let file = File::create(&log).map_err(no_log)?;
        // A name alone is looked up in PATH. A path has to stay valid in the other folder.
        let is_path = lake.components().count() > 1;
        let program =
            if is_path { std::path::absolute(lake).map_err(no_prover)? } else { lake.clone() };
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.folder).stdin(Stdio::null());
        command.stderr(file.try_clone().map_err(no_log)?).stdout(file);
        let (mut group, mut progress) =
            (ProcessGroup::spawn(&mut command).map_err(no_prover)?, Progress::new());
        let status = group.wait_while(|_| {
            progress.show("Lean checks the proof", None);
            self.began.elapsed() < self.args.time_limit && !self.interrupt.requested()
        });
        progress.clear();
        let output = String::from_utf8_lossy(&fs::read(&log).map_err(no_log)?).into_owned();
        Ok(match status.map_err(no_prover)? {
            Some(status) if status.success() => Ok(output),
            Some(_) if !self.interrupt.requested() => Err(NotProved::Refused(output)),
            _ => Err(NotProved::Stopped),
        })
    }
}

/// Checks Lean's answers to `#print axioms`.
fn only_usual_axioms(output: String) -> Result<(), NotProved> {
    let is_sound = |(name, _): &(&str, &str)| {
        let answer = output.split_once(&format!("'Check.{name}' depends on axioms: ["));
        let axioms = answer.and_then(|(_, rest)| rest.split_once(']'));
        axioms.is_some_and(|(axioms, _)| axioms.split(',').all(|it| AXIOMS.contains(&it.trim())))
    };
    if THEOREMS.iter().all(is_sound) {
        return Ok(());
    }
    let allowed = AXIOMS.join(", ");
    Err(NotProved::Refused(output + &format!("Each theorem has to rest on {allowed} alone.")))
}

fn proved(seconds: f64) -> String {
    let rows = THEOREMS.map(|(name, says)| [name, says, "PROVED"].map(str::to_owned));
    let sentence = format!(
        "PROVED, by Lean in {seconds:.0} s: servers that keep the {} obligations have Election Safety, \
         Leader Append-Only, Log Matching, Leader Completeness, State Machine Safety and linearizable \
         reads, with any number of servers, terms, entries, crashes, snapshots and changes of the \
         members. specs/obligations.md names the assumptions. `raftcheck steps` holds raft-core to \
         the obligations.",
        Obligation::ALL.len()
    );
    format!(
        "{}\n{}\n",
        table(&["theorem", "what it says", "verdict"], rows, 3..),
        wrap(&sentence, "")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answers(of_safe: &str) -> String {
        let answer = |name, axioms| format!("'Check.{name}' depends on axioms: [{axioms}]\n");
        answer("safe", of_safe)
            + &answer("not_vacuous", "propext")
            + &answer("each_is_needed", "propext")
    }

    #[test]
    fn the_axioms_of_leans_logic_are_accepted() {
        assert!(only_usual_axioms(answers("propext,\n Classical.choice, Quot.sound")).is_ok());
    }

    #[test]
    fn a_gap_a_new_axiom_or_a_missing_answer_is_no_proof() {
        for output in [answers("propext, sorryAx"), answers("Raft.trust_me"), String::new()] {
            assert!(only_usual_axioms(output).is_err());
        }
    }
}
