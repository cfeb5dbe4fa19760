//! Text for people.

use itertools::Itertools as _;
use raft_checker::text_width::wrap_to;

/// Returns a line in which a character that would command a terminal is text, such as `\u{1b}`. A tab is a space.
pub fn printable(line: &str) -> String {
    let mut text = String::with_capacity(line.len());
    for letter in line.chars() {
        let turns_the_line = matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match letter {
            '\t' => text.push(' '),
            _ if letter.is_control() || turns_the_line => text.extend(letter.escape_default()),
            _ => text.push(letter),
        }
    }
    text
}

/// Returns a text with each of its lines [`printable`].
pub(crate) fn printable_lines(text: &str) -> String {
    text.lines().map(printable).join("\n")
}

/// Breaks each line of a text by itself, and keeps its indentation.
pub(crate) fn wrap(text: &str, indent: &str, width: usize) -> String {
    let line = |line: &str| {
        let own = &line[..line.len() - line.trim_start().len()];
        wrap_to(line, &format!("{indent}{own}"), width)
    };
    // A solution can put anything into the text of a panic.
    printable_lines(text).lines().map(line).join("\n")
}

#[cfg(test)]
mod tests {
    use super::{printable, wrap};

    #[test]
    fn what_commands_a_terminal_becomes_text() {
        let text = printable("é\u{1b}[2J\r\n\u{9b}\u{202e}\t赢");
        assert_eq!(text, r"é\u{1b}[2J\r\n\u{9b}\u{202e} 赢");
    }

    #[test]
    fn an_indentation_commands_no_terminal_either() {
        assert_eq!(wrap("a\n \r\u{c}b", "", 80), "a\n \\r\\u{c}b");
    }
}
