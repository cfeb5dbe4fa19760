//! What a driver can do wrong on a pipe, with a message and advice for each.

use std::fmt::Write as _;
use std::process::ExitStatus;
use std::time::Duration;

use serde::de::DeserializeOwned;

use super::line_io::LINE_BYTES;
use super::stderr_tail::StderrTail;
use crate::interface::driver::{DriverError, Request};
use crate::interface::wire::VERSION;

/// The number of bytes that are quoted of a line.
const QUOTED: usize = 80;

/// The problem of a driver that was given up only because the search was stopped.
pub(super) const STOPPED: &str = "the search was stopped while it waited for the driver";

/// A reason to give a driver up.
#[derive(Debug)]
pub(super) enum ProtocolError {
    NotStarted(std::io::Error),
    Ended(Option<ExitStatus>),
    Late(Duration),
    NotFlushed,
    NoLineEnd(String),
    Unfinished(String),
    Endless(String),
    Stopped,
    NotJson(String),
    Malformed { reason: String, quoted: String },
    Surplus(String),
    Version(String),
}

impl ProtocolError {
    /// Returns the error for a line that lacks something.
    pub(super) fn lacks(line: &[u8], what: &str) -> ProtocolError {
        ProtocolError::Malformed { reason: format!("missing field {what}"), quoted: quote(line, 0) }
    }

    /// Returns the error for a line that is no `T`.
    pub(super) fn refused<T: DeserializeOwned>(
        line: &[u8],
        error: &serde_json::Error,
    ) -> ProtocolError {
        if error.is_eof() {
            return ProtocolError::Unfinished(quote(line, error.column()));
        }
        // Of a line that is JSON, a second pass can name the field.
        let value = serde_json::from_slice::<serde_json::Value>(line).ok();
        let reason = match value.map(serde_path_to_error::deserialize::<_, T>) {
            Some(Err(error)) if error.path().iter().next().is_some() => {
                format!("in `{}`, {}", error.path(), error.inner())
            }
            _ => error.to_string().replace(" at line 1 column", ", at column"),
        };
        let reason = reason.replace("u64", "a non-negative integer");
        let reason = reason.replace("expected string or map", "expected its name, as a string");
        let reason = reason.chars().take(5 * QUOTED).collect();
        ProtocolError::Malformed { reason, quoted: quote(line, error.column()) }
    }

    /// Returns the error for the answer to a request, or for the handshake.
    pub(super) fn into_driver_error(
        self,
        request: Option<&Request>,
        tail: &StderrTail,
    ) -> DriverError {
        let (mut problem, advice) = self.problem_and_advice(request.is_none());
        if !tail.lines.is_empty() {
            problem.push_str("\n  its standard error ends with:");
        }
        for line in &tail.lines {
            let _ = write!(problem, "\n    | {line}");
        }
        DriverError {
            problem,
            request: request.map(Request::to_string),
            advice: advice.to_owned(),
            ..DriverError::default()
        }
    }

    fn problem_and_advice(self, is_handshake: bool) -> (String, &'static str) {
        let (line, if_ended, if_late) = if is_handshake {
            let advice =
                "run the command by hand: it must print {\"protocol\":1} before it reads anything";
            ("handshake", advice, advice)
        } else {
            (
                "response",
                "a driver must respond until its input is closed; if the server fails, catch the \
                 failure and send {\"panic\":\"TEXT\"}",
                "look for an endless loop, a deadlock, or output that is not flushed; if the driver is only \
                 slow, raise --driver-timeout",
            )
        };
        let one_line =
            "write exactly one JSON object per request, on one line that ends with a newline";
        let see_page =
            "docs/driver-protocol.md describes every field; `raftcheck init` writes a copy";
        match self {
            ProtocolError::NotStarted(error) => (
                format!("cannot start the driver: {error}"),
                if cfg!(unix) {
                    "each thread needs /bin/sh, two processes and four open files"
                } else {
                    "run this command in WSL"
                },
            ),
            ProtocolError::Ended(Some(status)) => {
                (format!("the driver exited before its {line} ({status})"), if_ended)
            }
            ProtocolError::Ended(None) => {
                (format!("the driver closed its input or output before its {line}"), if_ended)
            }
            ProtocolError::Late(time) => {
                (format!("the driver sent no {line} within {time:?}"), if_late)
            }
            ProtocolError::NotFlushed => (
                format!("the driver's {line} came only after its input was closed"),
                "flush standard output after every line, and read one line at a time; if the driver is only \
                 slow, raise --driver-timeout",
            ),
            ProtocolError::NoLineEnd(quoted) => {
                (format!("the driver's {line} does not end with a newline{quoted}"), one_line)
            }
            ProtocolError::Unfinished(quoted) => (
                format!("the driver's {line} is an incomplete JSON object{quoted}"),
                "write the whole object on one line, without indentation",
            ),
            ProtocolError::Endless(quoted) => {
                let most = LINE_BYTES >> 20;
                (format!("the driver's {line} is longer than {most} MiB{quoted}"), one_line)
            }
            ProtocolError::Stopped => (STOPPED.to_owned(), if_late),
            ProtocolError::NotJson(quoted) => (
                format!("the driver's {line} is not a JSON object{quoted}"),
                "standard output is reserved for the protocol; print everything else to standard error",
            ),
            ProtocolError::Malformed { reason, quoted } => {
                (format!("the driver's {line} is not valid: {reason}{quoted}"), see_page)
            }
            ProtocolError::Surplus(quoted) => {
                (format!("the driver wrote another line after its {line}{quoted}"), one_line)
            }
            ProtocolError::Version(version) => (
                format!("the driver speaks protocol {version}; this program speaks {VERSION}"),
                see_page,
            ),
        }
    }
}

/// Returns a further line of a message, with the part of a driver's line that leads up to a column.
pub(super) fn quote(line: &[u8], column: usize) -> String {
    let end = (column + QUOTED / 4).max(QUOTED).min(line.len());
    let start = end.saturating_sub(QUOTED);
    let dots = |is_cut| if is_cut { "..." } else { "" };
    let text = String::from_utf8_lossy(&line[start..end]).replace('\n', " ");
    let text = if text.is_empty() { "an empty line" } else { &text };
    format!("\n  it wrote: {}{text}{}", dots(start > 0), dots(end < line.len()))
}
