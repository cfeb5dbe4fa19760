//! The colours of terms: the same in pages, in pictures and, as far as it has them, in a terminal.
//!
//! There are seven, and then they repeat. The number of the term always stands beside its colour. The colours
//! differ in lightness too, so that people who confuse red and green, or blue and yellow, can tell them apart.
//! Letters on them are dark, whatever the theme is, with a contrast of at least 5.

use std::fmt::Write as _;

use anstyle::{AnsiColor, Style};
use raft_core::Term;

/// The colours, for term 1 and those after it.
pub const COLOURS: [&str; 7] =
    ["#9fdcff", "#ffe680", "#d98c62", "#d3f5cf", "#7f95e0", "#a7a39b", "#cd94c8"];

/// The colours of a terminal that are most like them. The terminal chooses the shades, so that they can be read on
/// its background. What is grey elsewhere has the colour of other text.
const IN_TERMINAL: [Option<AnsiColor>; COLOURS.len()] = [
    Some(AnsiColor::Cyan),
    Some(AnsiColor::Yellow),
    Some(AnsiColor::Red),
    Some(AnsiColor::Green),
    Some(AnsiColor::Blue),
    None,
    Some(AnsiColor::Magenta),
];

/// The colour of letters on them, and of the frames around them.
pub const INK: &str = "#1f2328";

/// Returns the place of a term's colour in [`COLOURS`]. No entry has term 0.
pub fn number(term: Term) -> usize {
    let number = term.0.saturating_sub(1) % COLOURS.len() as u64;
    usize::try_from(number).unwrap_or(0)
}

/// Returns the style of a term's entries in a terminal.
pub(crate) fn in_terminal(term: Term) -> Style {
    Style::new().fg_color(IN_TERMINAL[number(term)].map(Into::into))
}

/// Returns a rule of a style sheet for each colour: the class `term-0` gets the first one.
pub(crate) fn rules(scope: &str, property: &str) -> String {
    let mut rules = String::new();
    for (number, colour) in COLOURS.iter().enumerate() {
        let _ = writeln!(rules, "{scope} .term-{number}{{{property}:{colour}}}");
    }
    rules
}
