//! Reading and writing trace files.

use std::io::{self, BufRead, Write};

use serde::{Deserialize, Serialize};

use crate::action::{Action, Settings};

/// The name of the schema in the first line of a cluster trace.
pub const SCHEMA: &str = "raft-cluster-trace";

/// The version of the schema that this crate writes, and the only one that it reads.
pub const VERSION: u64 = 2;

/// A run of a cluster, from its first start on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterTrace {
    /// The settings of the cluster.
    pub settings: Settings,
    /// A description of the trace, in words.
    pub about: String,
    /// The actions of the run, in order.
    pub actions: Vec<Action>,
}

/// The reason why a trace file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// The file cannot be read at all.
    #[error("cannot read the trace: {0}")]
    Io(#[from] io::Error),
    /// The first line is not a header.
    #[error("not a cluster trace: the first line is not a \"{SCHEMA}\" header ({0})")]
    NotATrace(String),
    /// The file was written under another version of the schema.
    #[error(
        "this is a cluster trace of schema version {found}; this program reads version {VERSION}. \
         Replay it with the release that wrote it"
    )]
    OtherVersion {
        /// The version that the header names.
        found: u64,
    },
    /// A line is malformed or out of place.
    #[error("line {line}, column {column}: {reason}")]
    BadLine {
        /// The line, counted from 1.
        line: usize,
        /// The column, counted from 1.
        column: usize,
        /// The error.
        reason: String,
    },
    /// The file ends too early.
    #[error("the trace is truncated: it ends after step {steps}, without the closing line")]
    Truncated {
        /// The last complete step.
        steps: usize,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    schema: String,
    version: u64,
    settings: Settings,
    about: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<Subject>,
}

/// What a replay needs to know of a trace that a user's query has produced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Subject {
    /// The invariant that the last state violates.
    pub invariant: Option<String>,
    /// The id of the mutant that the servers run.
    pub mutant: Option<String>,
    /// The liveness property that the trace is about. Without `lasso`, the faults end in the last state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub liveness: Option<String>,
    /// The marks of a trace that is a lasso. Without `liveness`, it is a lasso of `can-recover`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasso: Option<LassoMarks>,
}

/// The parts of a lasso: a stem until the faults end, and a fair continuation that ends with one pass of a loop.
///
/// The marks of a file are only a claim. Nothing checks them when the file is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct LassoMarks {
    /// The number of steps of the stem. Message losses and the crashes of the servers that stay down follow, and then
    /// the fair continuation.
    pub faults_end: usize,
    /// The number of steps before the loop, which goes on to the end of the trace. `None` if the trace ends with a
    /// needless election instead.
    pub loop_start: Option<usize>,
    /// Whether random timers leave the loop with probability 1.
    pub can_leave: bool,
    /// Whether the lasso is a counterexample. If not, it shows why a property holds only with probability 1.
    pub is_violation: bool,
}

impl Subject {
    /// Returns the subject in the text of a trace, if it has a valid header with one.
    pub fn of(text: &str) -> Option<Subject> {
        read_header(1, bare(text.lines().find(|line| !is_blank(line))?)).ok()?.subject
    }
}

/// A line after the header: a step, or the end.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Line {
    #[serde(skip_serializing_if = "Option::is_none")]
    step: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    action: Option<Action>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<End>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct End {
    steps: usize,
}

impl ClusterTrace {
    /// Writes the trace as JSON lines.
    ///
    /// # Errors
    ///
    /// The errors of `out`.
    pub fn write(&self, mut out: impl Write) -> io::Result<()> {
        self.write_lines(None, &mut out)
    }

    /// Writes the trace with a subject in its header.
    ///
    /// # Errors
    ///
    /// The errors of `out`.
    pub fn write_with(&self, subject: Subject, mut out: impl Write) -> io::Result<()> {
        self.write_lines(Some(subject), &mut out)
    }

    // Not generic, so that it is compiled once.
    fn write_lines(&self, subject: Option<Subject>, out: &mut dyn Write) -> io::Result<()> {
        let (settings, about) = (self.settings.clone(), self.about.clone());
        let header =
            Header { schema: SCHEMA.to_owned(), version: VERSION, settings, about, subject };
        writeln!(out, "{}", serde_json::to_string(&header)?)?;
        for (step, action) in (1..).zip(&self.actions) {
            let line = Line { step: Some(step), action: Some(action.clone()), end: None };
            writeln!(out, "{}", serde_json::to_string(&line)?)?;
        }
        let end = Line { end: Some(End { steps: self.actions.len() }), ..Line::default() };
        writeln!(out, "{}", serde_json::to_string(&end)?)?;
        out.flush()
    }

    /// Reads a trace. Empty lines, and the fence of a quoted trace, are skipped.
    ///
    /// # Errors
    ///
    /// [`TraceError`] says which line is wrong and why.
    pub fn read(input: impl BufRead) -> Result<ClusterTrace, TraceError> {
        let (trace, end) = ClusterTrace::read_up_to_damage(input)?;
        end.map(|()| trace)
    }

    /// Reads the steps before the first damage, and says what the damage is.
    ///
    /// # Errors
    ///
    /// [`TraceError`] if there is no header.
    pub fn read_up_to_damage(
        mut input: impl BufRead,
    ) -> Result<(ClusterTrace, Result<(), TraceError>), TraceError> {
        ClusterTrace::read_lines(&mut input)
    }

    fn read_lines(
        input: &mut dyn BufRead,
    ) -> Result<(ClusterTrace, Result<(), TraceError>), TraceError> {
        let filled = |line: &io::Result<String>| line.as_ref().map_or(true, |line| !is_blank(line));
        let mut lines = (1..).zip(input.lines()).filter(|(_, line)| filled(line));
        let (number, first) = lines.next().unwrap_or_else(|| (1, Ok(String::new())));
        let Header { settings, about, .. } = read_header(number, bare(&first?))?;
        let mut trace = ClusterTrace { settings, about, actions: Vec::new() };
        let end = trace.read_steps(lines);
        Ok((trace, end))
    }

    /// Reads the lines after the header, up to the closing line or the first error.
    fn read_steps(
        &mut self,
        lines: impl Iterator<Item = (usize, io::Result<String>)>,
    ) -> Result<(), TraceError> {
        let actions = &mut self.actions;
        let mut ended = false;
        for (number, line) in lines {
            let line = line?;
            let bad = |reason| TraceError::BadLine { line: number, column: 1, reason };
            if ended {
                return Err(bad("unexpected data after the closing line".to_owned()));
            }
            let parsed: Line = serde_json::from_str(bare(&line)).map_err(|error| {
                // A line cut in the middle is the usual end of a truncated file.
                if error.is_eof() {
                    TraceError::Truncated { steps: actions.len() }
                } else {
                    let (column, reason) = (error.column().max(1), error.to_string());
                    TraceError::BadLine { line: number, column, reason }
                }
            })?;
            match (parsed.step, parsed.action, parsed.end) {
                (Some(step), Some(action), None) if step == actions.len() + 1 => {
                    actions.push(action);
                }
                (Some(step), Some(_), None) => {
                    return Err(bad(format!("step {step} follows step {}", actions.len())));
                }
                (None, None, Some(end)) if end.steps == actions.len() => ended = true,
                (None, None, Some(end)) => {
                    let found = actions.len();
                    return Err(bad(format!(
                        "the closing line declares {} steps, but the trace has {found}",
                        end.steps
                    )));
                }
                _ => {
                    return Err(bad(
                        "expected a step with its action, or the closing line".to_owned()
                    ));
                }
            }
        }
        if ended { Ok(()) } else { Err(TraceError::Truncated { steps: actions.len() }) }
    }
}

/// Returns a line without the byte order mark of a text that was pasted or joined to another one, and
/// without blanks at its end.
fn bare(line: &str) -> &str {
    line.trim_start_matches('\u{feff}').trim_end()
}

/// Returns whether a line of a trace or a log says nothing: it is empty, or a fence of Markdown around a
/// quoted one.
pub fn is_blank(line: &str) -> bool {
    let line = bare(line).trim_start();
    line.is_empty() || line.starts_with("```")
}

fn read_header(number: usize, line: &str) -> Result<Header, TraceError> {
    let not_a_trace = |reason: &str| TraceError::NotATrace(reason.to_owned());
    let value: serde_json::Value = serde_json::from_str(line).map_err(|error| {
        not_a_trace(match line {
            "" => "the line is empty",
            _ if error.is_eof() => "incomplete JSON; use `jq -c .` to put each value on one line",
            _ => "invalid JSON",
        })
    })?;
    if value.get("schema").and_then(|schema| schema.as_str()) != Some(SCHEMA) {
        return Err(not_a_trace("`schema` is missing or different"));
    }
    match value.get("version").and_then(serde_json::Value::as_u64) {
        Some(VERSION) => {}
        Some(found) => return Err(TraceError::OtherVersion { found }),
        None => return Err(not_a_trace("`version` is missing or invalid")),
    }
    let bad = |reason| TraceError::BadLine { line: number, column: 1, reason };
    serde_json::from_value(value).map_err(|error| bad(error.to_string()))
}
