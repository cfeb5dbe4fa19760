//! The README shows what the model checker prints.

use raft_testing::{assert_exit, repository, stdout};

use crate::support::raftcheck;

/// Returns the words of the table's header and row, without the time.
fn table(text: &str) -> Vec<Vec<&str>> {
    let lines =
        text.lines().filter(|it| it.starts_with(" configuration ") || it.starts_with(" figure-3 "));
    lines.map(|line| line.split_whitespace().take(8).collect()).collect()
}

#[test]
fn the_table_of_figure_3_is_that_of_the_readme() {
    let readme = std::fs::read_to_string(repository("README.md")).unwrap();
    let output = raftcheck(&["check", "figure-3"], tempfile::tempdir().unwrap().path());
    assert_exit(&output, 0);
    assert_eq!(table(&readme).len(), 2);
    assert_eq!(table(&stdout(&output)), table(&readme));
}
