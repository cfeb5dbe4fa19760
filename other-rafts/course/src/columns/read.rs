//! Reads the lines of a log, whatever its line endings.

use std::fmt::Write as _;
use std::io::{self, BufRead};

/// The most bytes of a line that are shown. Otherwise a line without an end would flood the terminal.
const MAX_LINE: usize = 1 << 16;

/// The lines of a log. They end with LF, CRLF or CR. Bytes that are not UTF-8 are shown as `\xNN`.
pub struct Lines<R> {
    source: R,
    /// Whether the previous line ended with CR, in which case a following LF is part of the same line ending.
    after_cr: bool,
    unreadable: u64,
}

impl<R: BufRead> Lines<R> {
    /// Creates a reader that starts at the first line of `source`.
    pub fn new(source: R) -> Lines<R> {
        Lines { source, after_cr: false, unreadable: 0 }
    }

    /// Returns the next line as soon as it is complete, or `None` at the end of the input.
    ///
    /// # Errors
    ///
    /// If the source cannot be read.
    pub fn read(&mut self) -> io::Result<Option<String>> {
        let (mut line, mut omitted) = (Vec::new(), 0);
        loop {
            let buffer = self.source.fill_buf()?;
            let Some(&first) = buffer.first() else {
                return Ok((!line.is_empty()).then(|| self.show(line, omitted)));
            };
            let length = buffer.iter().take_while(|it| !matches!(it, b'\n' | b'\r')).count();
            let shown = length.min(MAX_LINE - line.len());
            line.extend_from_slice(&buffer[..shown]);
            omitted += length - shown;
            self.source.consume(length.max(1));
            let after_cr = std::mem::replace(&mut self.after_cr, first == b'\r');
            if length == 0 && !(after_cr && first == b'\n') {
                return Ok(Some(self.show(line, omitted)));
            }
        }
    }

    fn show(&mut self, mut line: Vec<u8>, omitted: usize) -> String {
        if omitted == 0 {
            return self.decode(line);
        }
        // The cut may have divided a character.
        let divided = line.utf8_chunks().last().map_or(0, |it| it.invalid().len());
        line.truncate(line.len() - divided);
        format!("{} [and {} more bytes]", self.decode(line), omitted + divided)
    }

    fn decode(&mut self, line: Vec<u8>) -> String {
        let line = match String::from_utf8(line) {
            Ok(text) => return text,
            Err(error) => error.into_bytes(),
        };
        self.unreadable += 1;
        line.utf8_chunks().fold(String::new(), |mut text, chunk| {
            let _ = write!(text, "{}{}", chunk.valid(), chunk.invalid().escape_ascii());
            text
        })
    }

    /// Returns a note on the lines that were not UTF-8, or an empty string if there were none.
    pub fn summary(&self) -> String {
        if self.unreadable == 0 {
            return String::new();
        }
        format!(
            "\nLines that are not UTF-8 and have bytes shown as \\xNN: {}.\n\
             For another encoding, convert the log first: iconv -f ENCODING -t UTF-8 FILE\n",
            self.unreadable
        )
    }
}

#[cfg(test)]
mod tests {
    use super::{Lines, MAX_LINE};

    fn read(bytes: &[u8]) -> (Vec<String>, String) {
        let mut lines = Lines::new(bytes);
        let all = std::iter::from_fn(|| lines.read().expect("a slice can be read")).collect();
        (all, lines.summary())
    }

    #[test]
    fn lines_end_as_on_any_system() {
        assert_eq!(read(b"a\rb\r\n\nc\n\r\rd").0, ["a", "b", "", "c", "", "", "d"]);
    }

    #[test]
    fn bytes_of_another_encoding_are_shown_as_such() {
        let (lines, summary) = read(b"f\xfcr");
        assert_eq!(lines, [r"f\xfcr"]);
        assert!(summary.contains("not UTF-8") && summary.contains("iconv"), "{summary}");
    }

    #[test]
    fn a_long_line_is_cut_between_letters() {
        let (lines, summary) = read(("赢".repeat(MAX_LINE / 3 + 10) + "\nnext").as_bytes());
        let shown = "赢".repeat(MAX_LINE / 3) + " [and 30 more bytes]";
        assert_eq!((lines, summary), (vec![shown, "next".to_owned()], String::new()));
    }
}
