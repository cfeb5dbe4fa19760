//! Texts from outside, in a form that commands no terminal.

use std::borrow::Cow;

/// Returns somebody's text with its control characters written out, as in `\u{1b}`, so that no terminal obeys them.
/// Line feeds and tabs stay.
pub fn printable(text: &str) -> Cow<'_, str> {
    let is_obeyed = |letter: char| {
        let turns_the_line = matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        turns_the_line || (letter.is_control() && !matches!(letter, '\n' | '\t'))
    };
    if !text.contains(is_obeyed) {
        return Cow::Borrowed(text);
    }
    let shown = |letter: char| {
        if is_obeyed(letter) { letter.escape_default().to_string() } else { letter.to_string() }
    };
    text.replace("\r\n", "\n").chars().map(shown).collect()
}

/// Does what [`printable`] does, for a text that has to stay in one line. A line feed is written out as well, and a
/// tab becomes a blank.
pub fn printable_line(text: &str) -> String {
    printable(text).replace('\n', "\\n").replace('\t', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_written_out() {
        let text = "\u{1b}[31mrot\r\u{9b}\u{202e}\tfür\r\nalle";
        assert_eq!(printable(text), "\\u{1b}[31mrot\\r\\u{9b}\\u{202e}\tfür\nalle");
        assert_eq!(printable_line(text), r"\u{1b}[31mrot\r\u{9b}\u{202e} für\nalle");
    }
}
