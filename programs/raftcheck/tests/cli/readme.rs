//! The README and the tutorials show what the model checker prints.

use std::process::Output;

use itertools::Itertools as _;
use raft_testing::{assert_exit, parse_json, repository, stderr, stdout};

use crate::support::raftcheck;

/// Returns a line without its alignment, and without a time at its end.
fn words(line: &str) -> String {
    let time = if line.trim_end_matches('.').ends_with(" s") { 2 } else { 0 };
    line.split_whitespace().dropping_back(time).join(" ")
}

/// Runs the checks of a page in order, and compares their exit codes and the lines that the page shows below them.
fn assert_shows_what_is_printed(page: &str) {
    let (text, folder) =
        (std::fs::read_to_string(repository(page)).unwrap(), tempfile::tempdir().unwrap());
    let examples = text.split("$ raftcheck check ").skip(1).collect_vec();
    assert!(!examples.is_empty());
    for example in examples {
        let (command, shown) = example.split_once('\n').unwrap();
        let (command, code) = command.split_once("# exits with ").unwrap_or((command, "0"));
        let parts = command.split('\'').zip([false, true].into_iter().cycle());
        let arguments =
            parts.flat_map(
                |(it, is_quoted)| {
                    if is_quoted { vec![it] } else { it.split_whitespace().collect() }
                },
            );
        let in_clone = |it: &str| {
            if it.starts_with("specs/") {
                repository(it).display().to_string()
            } else {
                it.to_owned()
            }
        };
        let arguments =
            ["check", "--threads", "1"].into_iter().chain(arguments).map(in_clone).collect_vec();
        let arguments = arguments.iter().map(String::as_str).collect_vec();
        let output = raftcheck(&arguments, folder.path());
        assert_exit(&output, code.parse().unwrap());
        assert_prints(
            page,
            &stdout(&output),
            shown.lines().take_while(|it| !it.starts_with("```")),
        );
    }
}

/// With `BLESS=1`, a line of the page that differs only in its numbers is replaced.
fn assert_prints(page: &str, printed: &str, shown: impl Iterator<Item = impl AsRef<str>>) {
    let shape = |line: &str| words(line).replace(|it: char| it.is_ascii_digit() || it == ',', "");
    for line in shown.filter(|line| !printed.lines().map(words).contains(&words(line.as_ref()))) {
        let line = line.as_ref();
        let now = printed.lines().filter(|it| shape(it) == shape(line)).exactly_one().ok();
        let now = now.filter(|_| std::env::var_os("BLESS").is_some());
        let now = now.unwrap_or_else(|| panic!("{line}\nof {page} is not in\n{printed}"));
        let text = std::fs::read_to_string(repository(page)).unwrap();
        std::fs::write(repository(page), text.replace(line, now)).unwrap();
    }
}

fn cargo_verify(arguments: &[&str]) -> Output {
    let mut cargo = raft_cli::cargo::cargo();
    cargo.arg("verify").args(arguments).current_dir(repository("")).output().unwrap()
}

/// Returns the lines that the README shows below a command.
fn shown_in_readme(command: &str) -> Vec<String> {
    let readme = std::fs::read_to_string(repository("README.md")).unwrap();
    let is_command = |line: &&str| line.split('#').next().map(str::trim) == Some(command);
    let below = readme.lines().skip_while(|it| !is_command(it)).skip(1);
    let shown = below
        .take_while(|it| !it.is_empty() && !it.starts_with(['$', '`']))
        .map(str::to_owned)
        .collect_vec();
    assert!(!shown.is_empty(), "the README shows no output of {command}");
    shown
}

#[test]
fn the_readme_shows_what_its_first_command_prints() {
    let output = cargo_verify(&["figure-3", "--json", "-"]);
    assert_exit(&output, 0);
    assert_eq!(parse_json(&stdout(&output))["verdict"], "HOLDS");
    assert_prints("README.md", &stderr(&output), shown_in_readme("$ cargo verify figure-3").iter());
}

#[test]
#[ignore = "merge: five servers and four terms"]
fn the_readme_shows_what_the_check_of_figure_8_prints() {
    let output = raftcheck(&["check", "figure-8-5"], tempfile::tempdir().unwrap().path());
    assert_exit(&output, 0);
    let shown = shown_in_readme("$ raftcheck check figure-8-5");
    assert_prints("README.md", &stdout(&output), shown.iter());
}

#[test]
fn cargo_verify_starts_in_any_directory_of_the_clone() {
    let mut cargo = raft_cli::cargo::cargo();
    let arguments = ["verify", "keep", "no-such-trace.jsonl"];
    let output = cargo.args(arguments).current_dir(repository("model/core/src")).output().unwrap();
    // It reads the trace only after it has found the clone's directory of counterexamples.
    assert_exit(&output, 2);
    assert!(stderr(&output).contains("no-such-trace.jsonl: cannot read"), "{}", stderr(&output));
}

#[test]
#[ignore = "merge: every check of two tutorials"]
fn the_tutorials_show_what_their_checks_print() {
    for page in ["docs/your-own-invariant.md", "docs/verification.md"] {
        assert_shows_what_is_printed(page);
    }
}

#[test]
#[ignore = "nightly: all steps and all default configurations"]
fn cargo_verify_prints_what_the_readme_shows_in_at_most_25_lines() {
    let (shown, verify) =
        (shown_in_readme("$ git restore model/core && cargo verify"), cargo_verify(&[]));
    let of_raftcheck = raftcheck(&[], tempfile::tempdir().unwrap().path());
    for output in [&verify, &of_raftcheck] {
        assert_exit(output, 0);
        let text = stdout(output);
        assert!(
            text.lines().count() <= 25 && text.contains("\n Proof                 applies "),
            "{text}"
        );
    }
    assert_prints("README.md", &stdout(&verify), shown.iter());
}
