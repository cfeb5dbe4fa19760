//! The last part of `cargo verify bless`, the command that accepts a change of behaviour. It regenerates the golden
//! files and other generated files that depend on raft-core's behaviour, and lists the tasks that the developer must
//! still do by hand.

use std::process::Stdio;

use raft_cli::cargo::cargo;
use raft_cli::clone;
use raft_cli::output::Output;
use raft_support::text_width::{WIDTH, cut, wrap};
use raft_verify::proof_record::Check;
use raft_verify::thresholds::{DECLARATIONS, Thresholds};
use raft_view::exit_code::Exit;

use crate::error::Error;

/// The cargo commands to run: a description of the files that each regenerates, and its arguments. Both reuse the build
/// artifacts of `cargo test`.
const COMMANDS: [(&str, &str); 2] = [
    (
        "golden files, pinned counts, stored traces, diagrams, and the counts in the manual",
        "test --locked --no-fail-fast --tests -p workspace-hack -p checked-raft-core -p raft-checker -p raft-conform \
         -p raftcheck -- --quiet --include-ignored golden:: pinned_counts scenarios:: picture features:: \
         what_its_first_command_prints what_their_checks_print",
    ),
    ("the rule map", "run --locked --bin raftcheck -- coverage --write specs/rules.md"),
];

/// Regenerates the files and prints the remaining manual tasks. `missing` lists the checks (the Lean proof, and
/// differential testing against its model) that have not passed for the current sources. Returns INCOMPLETE if a
/// command fails for a reason other than a failed test.
pub(crate) fn run(missing: &[Check], thresholds: &Thresholds) -> Result<Exit, Error> {
    let (mut out, mut left) = (Output::stdout(), Vec::new());
    for (files, arguments) in COMMANDS {
        writeln!(out, "\nUpdating {files}.");
        let mut command = cargo();
        command.args(arguments.split(' ')).env("BLESS", "1").current_dir(clone::path("."));
        // Pass cargo's progress on stderr through to the user. Capture the tests' stdout, which is needed only if a
        // test fails.
        let done = command
            .stderr(Stdio::inherit())
            .output()
            .map_err(|it| Error::unusable("cargo", &it))?;
        let printed = String::from_utf8_lossy(&done.stdout);
        let failed = failed_tests(&printed);
        if !done.status.success() && failed.is_empty() {
            writeln!(out, "{printed}\nINCOMPLETE: the baseline is updated, but not {files}.");
            return Ok(Exit::Incomplete);
        }
        let edit = |(name, why)| {
            format!("Edit the test {name}, which cannot update itself: {}", cut(why, WIDTH))
        };
        left.extend(failed.into_iter().map(edit));
    }
    left.extend(by_hand(missing, thresholds));
    writeln!(out, "\nLeft to do by hand (CONTRIBUTING.md#change-raft-core):");
    for (number, task) in (1..).zip(left) {
        writeln!(out, "  {number}. {}", wrap(&task, "     ").trim_start());
    }
    out.print(&thresholds.list());
    out.finish()?;
    Ok(Exit::Fine)
}

/// Parses the output of `cargo test` into the name of each failed test and the first line of its error. Even while
/// golden files are being regenerated, a scripted test fails if the change to raft-core has made one of its commands
/// impossible.
fn failed_tests(printed: &str) -> Vec<(&str, &str)> {
    let failures = printed.split("\n---- ").skip(1).filter_map(|it| it.split_once(" stdout ----"));
    let is_reason = |line: &&str| !line.is_empty() && !line.starts_with("thread '");
    failures
        .map(|(name, output)| (name, output.lines().find(is_reason).unwrap_or_default()))
        .collect()
}

fn by_hand(missing: &[Check], thresholds: &Thresholds) -> Vec<String> {
    let mut tasks =
        vec!["Read `git diff`: every changed number is a changed behaviour.".to_owned()];
    if !missing.is_empty() {
        let record = Check::ALL.map(|it| format!("`{}`", it.command())).join(" and ");
        tasks.extend([
            format!("Make the same change in specs/proof/Core, repair the proof, and run {record}."),
            "Add a golden script for the new behaviour to model/core/tests/scripts, and run `cargo test`.".to_owned(),
            "Only for the deep tier: make the same change in specs/tla/Raft.tla, and run `raftcheck mutants --write \
             specs/kill-matrix.md`."
                .to_owned(),
        ]);
    }
    tasks.extend(
        (!thresholds.problems.is_empty())
            .then(|| format!("Declare these thresholds in {DECLARATIONS}:")),
    );
    tasks
}

#[cfg(test)]
mod tests {
    #[test]
    fn failed_tests_are_found_with_their_reasons() {
        let printed = "failures:\n\n---- a::b stdout ----\nError: line 40\n\n---- c stdout ----\n\nthread 'c' panicked\nwhy\n";
        assert_eq!(super::failed_tests(printed), [("a::b", "Error: line 40"), ("c", "why")]);
    }
}
