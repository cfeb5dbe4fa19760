//! Line breaking of texts, to the width of the terminal or to a hundred columns.

use std::io::{self, IsTerminal as _};

use textwrap::{Options, WordSeparator, WordSplitter};

use crate::printable::printable;

/// The width of output where there is no terminal, and of sentences everywhere.
pub const WIDTH: usize = 100;

/// Returns the width of the terminal that is the standard output, or [`WIDTH`] if it is none.
pub fn terminal_width() -> usize {
    let size = if io::stdout().is_terminal() { terminal_size::terminal_size() } else { None };
    // Some terminals do not know their size and report 0.
    size.map(|(width, _)| usize::from(width.0)).filter(|width| *width > 0).unwrap_or(WIDTH)
}

/// Breaks a text into lines of at most `width` letters; all but the first are indented by two. A
/// word that is too long is broken as well.
pub fn wrapped(text: &str, width: usize) -> Vec<String> {
    let options = Options::new(width)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .subsequent_indent("  ");
    // textwrap indents the line after a line break too, but measures it with the initial indent.
    let wrap = |(number, line): (usize, &str)| {
        let indent = if number == 0 || line.is_empty() { "" } else { "  " };
        let lines = textwrap::wrap(line, options.clone().initial_indent(indent));
        lines.into_iter().map(String::from).collect::<Vec<_>>()
    };
    text.split('\n').enumerate().flat_map(wrap).collect()
}

/// Breaks a text into indented lines of at most [`WIDTH`] columns. A word is never broken.
pub fn wrap(text: &str, indent: &str) -> String {
    wrap_to(text, indent, WIDTH)
}

/// Breaks a text into indented lines of at most `max` columns, or [`WIDTH`] if that is less. A
/// word is never broken. Control characters are written out.
pub fn wrap_to(text: &str, indent: &str, max: usize) -> String {
    let max = max.min(WIDTH);
    let (mut out, mut width) = (indent.to_owned(), indent.len());
    for word in text.split_whitespace().map(printable) {
        if width > indent.len() && width + 1 + word.len() > max {
            out.push('\n');
            out.push_str(indent);
            width = indent.len();
        } else if width > indent.len() {
            out.push(' ');
            width += 1;
        }
        out.push_str(&word);
        width += word.len();
    }
    out
}

/// Shortens a text to at most `width` letters. A text that was cut ends with `..`.
pub fn cut(text: &str, width: usize) -> String {
    if text.chars().nth(width).is_none() {
        return text.to_owned();
    }
    text.chars().take(width.saturating_sub(2)).chain("..".chars()).collect()
}

/// Shortens somebody's text, such as that of a panic, to what a reader takes in. Its beginning and its end stay:
/// languages differ in where they put the cause.
pub fn abridged(text: &str) -> String {
    const EACH_END: usize = 2000;
    if text.len() <= 3 * EACH_END {
        return text.to_owned();
    }
    let head = text.floor_char_boundary(EACH_END);
    let tail = text.ceil_char_boundary(text.len() - EACH_END);
    format!("{}\n({} bytes omitted)\n{}", &text[..head], tail - head, &text[tail..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_that_is_too_long_is_cut() {
        assert_eq!([5, 4].map(|width| cut("größe", width)), ["größe", "gr.."]);
    }

    #[test]
    fn a_long_text_keeps_both_its_ends() {
        let short = abridged(&format!("first{}last!", "ö".repeat(1 << 20)));
        assert!(short.starts_with("first") && short.ends_with("last!") && short.len() < 5000);
    }
}
