//! Text for people.

use itertools::Itertools as _;
use raft_checker::text_width::wrap_to;

/// Breaks each line of a text by itself, and keeps its indentation.
pub(crate) fn wrap(text: &str, indent: &str, width: usize) -> String {
    let line = |line: &str| {
        let own = &line[..line.len() - line.trim_start().len()];
        // A solution can put anything into the text of a panic.
        wrap_to(&line.replace(char::is_control, " "), &format!("{indent}{own}"), width)
    };
    text.lines().map(line).join("\n")
}
