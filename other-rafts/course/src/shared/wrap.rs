//! Line breaking for texts that come from a solution.

use itertools::Itertools as _;
use raft_cli::text::printable;
use raft_support::text_width::wrap_to;

/// Wraps each line of a text separately, and keeps its indentation.
pub(crate) fn wrap(text: &str, indent: &str, width: usize) -> String {
    let line = |line: &str| {
        let own = &line[..line.len() - line.trim_start().len()];
        wrap_to(line, &format!("{indent}{own}"), width)
    };
    // A solution's panic message may contain anything, including control characters.
    printable(text).replace('\t', " ").lines().map(line).join("\n")
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn an_indentation_commands_no_terminal_either() {
        assert_eq!(wrap("a\n \r\u{c}b", "", 80), "a\n \\r\\u{c}b");
    }
}
