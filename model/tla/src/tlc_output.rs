//! What TLC has printed.

use itertools::Itertools;

use crate::error::Error;
use crate::value::Value;

/// The most lines of an error that are shown.
const MAX_LINES: usize = 60;

/// The output of one run of TLC.
#[derive(Clone, Copy)]
pub(crate) struct Transcript<'t>(pub(crate) &'t str);

impl<'t> Transcript<'t> {
    /// Checks that TLC has visited all states. Only its own word counts.
    pub(crate) fn completed(self) -> Result<(), Error> {
        if self.0.contains("Model checking completed. No error has been found.") {
            return Ok(());
        }
        let is_noise = |line: &str| line.is_empty() || line.starts_with("<<\"compared\"");
        let lines = self.0.lines().filter(|line| !is_noise(line)).collect_vec();
        let first = lines.iter().position(|line| line.to_lowercase().contains("error"));
        let first = first.unwrap_or(lines.len().saturating_sub(MAX_LINES));
        Err(Error::Tlc(lines[first..].iter().take(MAX_LINES).join("\n")))
    }

    /// Returns the sentence that names a violated property.
    pub(crate) fn violation(self) -> Option<&'t str> {
        let mut errors = self.0.lines().filter_map(|line| line.strip_prefix("Error: "));
        errors.find(|error| error.contains(" is violated"))
    }

    /// Returns the number of distinct states.
    pub(crate) fn states(self) -> Option<u64> {
        self.0.rsplit_once(" distinct states found")?.0.rsplit(' ').next()?.parse().ok()
    }

    /// Returns the values of all `PrintT(<<tag, value>>)`.
    pub(crate) fn printed(self, tag: &str) -> Result<Vec<Value>, Error> {
        let damaged = || Error::Unreadable(format!("a value after {tag:?} is malformed"));
        let mark = format!("{tag:?},");
        self.0.split(&mark).skip(1).map(|text| Value::parse(text).ok_or_else(damaged)).collect()
    }

    /// Returns the value of a variable in each state of the trace.
    pub(crate) fn trace(self, variable: &str) -> Result<Vec<Value>, Error> {
        let mark = format!("/\\ {variable} = ");
        let read = |(number, state): (usize, &str)| {
            let value = state.split_once(&mark).and_then(|(_, text)| Value::parse(text));
            value.ok_or_else(|| Error::Unreadable(format!("state {number} has no `{variable}`")))
        };
        self.0.split("State ").enumerate().skip(1).map(read).collect()
    }
}
