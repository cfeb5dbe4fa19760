//! `raftcheck prove`: lets Lean check the proof in `specs/proof`.
//!
//! Lean works on a copy of the sources, so that nothing of an earlier build counts. Its exit code is not enough: it
//! accepts `sorry` and new axioms. So the [statement](crate::statement) of this program is put into the copy. It
//! states the theorems again, and asks what they rest on. An option can switch the kernel off during a build, so
//! `leanchecker` has it check all that was built once more.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use raft_cli::file::FileError;
use raft_cli::interrupt::Interrupt;
use raft_cli::output::Output;
use raft_cli::progress::{Progress, Share};
use raft_cli::text::printable;
use raft_support::columns::table;
use raft_support::process::ProcessGroup;
use raft_support::text_width::wrap;
use raft_verify::proof_record::{Check, RECORD, Sources};
use raft_view::exit_code::Exit;

use crate::args::ProveArgs;
use crate::failure::{Failure, print};
use crate::statement;

/// The theorems, and what each says.
const THEOREMS: [(&str, &str); 5] = [
    ("Core.safe", "the Lean model satisfies Figure 3, and its reads are linearizable"),
    ("Core.durable", "acknowledged writes survive, and a crashed server can restart"),
    ("Core.not_vacuous", "the model can elect, crash, change its membership, commit and read"),
    ("Raft.safe", "any servers that satisfy the obligations are safe"),
    ("Raft.each_is_needed", "dropping any one obligation allows a safety violation"),
];

const NOT_CHECKED: &str = "Not checked here: that the Rust code matches that model (`raftgate compare` tests it), and that \
    storage and networking meet the proof's assumptions (specs/host.md).";

/// The axioms of Lean's own logic.
const AXIOMS: [&str; 3] = ["propext", "Classical.choice", "Quot.sound"];

/// The most lines of Lean's output that are shown.
const MAX_LINES: usize = 60;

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
    let sources = args.record.then(|| Sources::read(Path::new("."))).transpose();
    let sources = sources.map_err(|source| Failure::Read { path: args.proof.clone(), source })?;
    let failed = |source| FileError::Write { path: std::env::temp_dir(), source };
    let copy = tempfile::tempdir().map_err(failed)?;
    copy_sources(&args.proof, copy.path())
        .map_err(|source| Failure::Read { path: args.proof.clone(), source })?;
    statement::write(copy.path()).map_err(failed)?;

    let (began, interrupt) = (Instant::now(), Interrupt::listen());
    let lean = Lean { args, folder: copy.path(), version, began, interrupt };
    let checked = lean.check()?;
    let mut out = Output::stdout();
    let exit = match checked {
        Ok(()) => {
            out.print(&proved(&args.proof, began.elapsed().as_secs_f64()));
            if let Some(sources) = sources {
                sources.record(Check::Proved, Path::new("."))?;
                writeln!(out, "Recorded in {RECORD}.");
            }
            Exit::Fine
        }
        Err(NotProved::Refused(output)) => {
            let lines = output.lines().filter(|line| !line.starts_with(['✔', '⚠']));
            for line in lines.filter(|line| !line.starts_with("trace:")).take(MAX_LINES) {
                writeln!(out, "{}", printable(line));
            }
            let verdict = format!(
                "NOT PROVED: see above. The proof is written for Lean {version}. If you have changed the model, \
                 either the change is unsafe, or the lemma at the first error needs updating \
                 (CONTRIBUTING.md)."
            );
            writeln!(out, "\n{}", wrap(&verdict, ""));
            Exit::Violated
        }
        Err(NotProved::Stopped) => {
            writeln!(
                out,
                "INCOMPLETE: the proof check timed out or was interrupted. Nothing is proved."
            );
            Exit::Incomplete
        }
    };
    out.finish()?;
    Ok(exit)
}

fn another_statement(folder: &Path, differences: &[&str]) -> Result<Exit, Failure> {
    let sentence = format!(
        "NOT PROVED: the theorem statement in {} is not the one that raftcheck was built with. These files are \
         missing or differ: {}. If you have changed the statement, rebuild raftcheck from the same sources: \
         `cargo run -- prove`.",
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
    fn check(&self) -> Result<Result<(), NotProved>, Failure> {
        if let Err(refused) = self.run(&["build", "Check"])?.and_then(only_usual_axioms) {
            return Ok(Err(refused));
        }
        let path = self.folder.join(".lake/build/lib/lean");
        let libraries = libraries(&path).map_err(|source| Failure::Read { path, source })?;
        let words = ["env", "leanchecker"].into_iter().chain(libraries.iter().map(String::as_str));
        Ok(self.run(&words.collect::<Vec<_>>())?.map(drop))
    }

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
            let share = fs::read_to_string(&log).ok().and_then(|output| share(&output));
            progress.show("checking the proof with Lean", share);
            self.began.elapsed() < self.args.time_limit && !self.interrupt.requested()
        });
        progress.clear();
        let output = String::from_utf8_lossy_owned(fs::read(&log).map_err(no_log)?);
        Ok(match status.map_err(no_prover)? {
            Some(status) if status.success() => Ok(output),
            Some(_) if !self.interrupt.requested() => Err(NotProved::Refused(output)),
            _ => Err(NotProved::Stopped),
        })
    }
}

/// Returns the first parts of the names of all modules that were built.
fn libraries(built: &Path) -> io::Result<BTreeSet<String>> {
    let name =
        |entry: fs::DirEntry| entry.file_name().to_string_lossy().split('.').take(1).collect();
    fs::read_dir(built)?.map(|entry| entry.map(name)).collect()
}

/// Checks Lean's answers to `#print axioms`.
fn only_usual_axioms(output: String) -> Result<(), NotProved> {
    let is_sound = |(name, _): &(&str, &str)| {
        // An earlier module could print the same words.
        let answer = output.rsplit_once(&format!("'Check.{name}' depends on axioms: ["));
        let axioms = answer.and_then(|(_, rest)| rest.split_once(']'));
        axioms.is_some_and(|(axioms, _)| axioms.split(',').all(|it| AXIOMS.contains(&it.trim())))
    };
    if THEOREMS.iter().all(is_sound) {
        return Ok(());
    }
    let allowed = AXIOMS.join(", ");
    Err(NotProved::Refused(
        output + &format!("Each theorem may depend only on the axioms {allowed}."),
    ))
}

/// Returns how many of its jobs Lake has done, by the last `[done/all]` of its output.
fn share(output: &str) -> Option<Share> {
    output.lines().rev().find_map(|line| {
        let (done, all) = line.split_once('[')?.1.split_once(']')?.0.split_once('/')?;
        Some(Share { done: done.parse().ok()?, all: all.parse().ok()? })
    })
}

fn proved(folder: &Path, seconds: f64) -> String {
    let rows = THEOREMS.map(|(name, says)| [name, says, "PROVED"].map(str::to_owned));
    let verdict = format!(
        "PROVED, by Lean in {seconds:.0} s: raft-core's algorithm, as modelled in {}, including every handler and \
         restarts. It guarantees Election Safety, Leader Append-Only, Log Matching, Leader Completeness, \
         State Machine Safety, and linearizable reads at leaders and followers. An acknowledged command is \
         at its index in every state machine that has reached that index, and stays on the disks of a \
         quorum. Servers, terms, entries, writes in flight, crashes, snapshots and membership changes are \
         unbounded.",
        printable(&folder.join("Core").display().to_string())
    );
    let table = table(&["theorem", "what it says", "verdict"], rows, 3..);
    format!("{table}\n{}\n\n{}\n", wrap(&verdict, ""), wrap(NOT_CHECKED, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns Lean's answers if one theorem rests on these axioms.
    fn answers(theorem: usize, axioms: &str) -> String {
        let answer = |(place, (name, _)): (usize, &(&str, &str))| {
            let axioms = if place == theorem { axioms } else { "propext" };
            format!("'Check.{name}' depends on axioms: [{axioms}]")
        };
        THEOREMS.iter().enumerate().map(answer).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn progress_is_the_last_count_of_jobs() {
        let share = share("✔ [3/9] Built Core.Log (1s)\n✔ [4/10] Built Core.Node\nerror: x[i]\n");
        assert_eq!(share.map(|it| (it.done, it.all)), Some((4, 10)));
    }

    #[test]
    fn the_axioms_of_leans_logic_are_accepted() {
        assert!(only_usual_axioms(answers(0, "propext,\n Classical.choice, Quot.sound")).is_ok());
    }

    #[test]
    fn a_gap_a_new_axiom_or_a_missing_answer_is_no_proof() {
        for theorem in 0..THEOREMS.len() {
            for axioms in ["propext, sorryAx", "Raft.trust_me", "Lean.ofReduceBool"] {
                assert!(only_usual_axioms(answers(theorem, axioms)).is_err());
            }
        }
        assert!(only_usual_axioms(String::new()).is_err());
    }
}
