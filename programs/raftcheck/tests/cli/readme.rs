//! The README and the tutorials show what the model checker prints.

use itertools::Itertools as _;
use raft_testing::{assert_exit, repository, stdout};

use crate::support::raftcheck;

/// Returns a line without its alignment, and without the time at the end of a table's row.
fn words(line: &str) -> String {
    let time = if line.ends_with(" s") { 2 } else { 0 };
    line.split_whitespace().dropping_back(time).join(" ")
}

/// Runs the checks of a page in order, and looks for each line that the page shows below them.
fn assert_shows_what_is_printed(page: &str, program: &str) {
    let (text, folder) =
        (std::fs::read_to_string(repository(page)).unwrap(), tempfile::tempdir().unwrap());
    let examples = text.split(&format!("$ {program} check ")).skip(1).collect_vec();
    assert!(!examples.is_empty());
    for example in examples {
        let (command, shown) = example.split_once('\n').unwrap();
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
        let printed = stdout(&raftcheck(&arguments, folder.path()));
        for line in shown.lines().take_while(|it| !it.starts_with("```")) {
            assert!(
                printed.lines().map(words).contains(&words(line)),
                "{line}\nis not in\n{printed}"
            );
        }
    }
}

#[test]
fn the_readme_shows_what_its_check_prints() {
    assert_shows_what_is_printed("README.md", "cargo run --release --");
}

#[test]
fn the_tutorials_show_what_their_checks_print() {
    for page in ["docs/your-own-invariant.md", "docs/verification.md"] {
        assert_shows_what_is_printed(page, "raftcheck");
    }
}

#[test]
#[ignore = "sweep: all steps and all default configurations"]
fn the_first_command_ends_with_the_verdict_that_the_readme_shows() {
    let readme = std::fs::read_to_string(repository("README.md")).unwrap();
    let (_, shown) = readme.split_once("$ cargo verify").unwrap();
    let shown = shown.lines().skip(1).take_while(|it| !it.starts_with('$')).collect_vec();
    let verify =
        raft_cli::cargo::cargo().arg("verify").current_dir(repository("")).output().unwrap();
    let of_raftcheck = raftcheck(&[], tempfile::tempdir().unwrap().path());
    for output in [&verify, &of_raftcheck] {
        assert_exit(output, 0);
        let text = stdout(output);
        assert_eq!(text.lines().next_back(), shown.last().copied(), "{text}");
        assert!(text.contains("\nProved at any size: "), "{text}");
    }
    assert!(shown.iter().all(|line| stdout(&verify).contains(line)), "{}", stdout(&verify));
}
