//! A driver's run as a file: a line of JSON for the head, and one for each action.
//!
//! A trace does not name the command of its driver, so reading one never starts a program.

use std::fmt;

use raft_view::properties::{Property, PropertySet};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::bounds::Bounds;
use crate::report::Report;
use crate::run::Action;

const SCHEMA: &str = "raft-driver-trace";
const VERSION: u64 = 1;

/// All that [`replay`](crate::replay) needs beside a driver. Its [`Display`](fmt::Display) is the text of its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trace {
    /// The name of the Raft that made the run.
    pub name: String,
    /// The bounds of the search.
    pub bounds: Bounds,
    /// The properties that were not checked.
    pub except: PropertySet,
    /// The inputs of the servers.
    pub actions: Vec<Action>,
}

/// The reason why a text is not a trace.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TraceError {
    /// The first line does not have the schema.
    #[error("not a driver trace")]
    OtherKind,
    /// The trace has another version.
    #[error("the trace has version {0}; this program reads version {VERSION}")]
    Version(String),
    /// The line with this number is not valid.
    #[error("line {0}: {1}")]
    Line(usize, String),
    /// Steps are missing or were added.
    #[error("the trace header declares {announced} steps, but {found} follow")]
    Length {
        /// The number in the head.
        announced: usize,
        /// The number of actions.
        found: usize,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Head {
    schema: String,
    version: u64,
    name: String,
    bounds: Bounds,
    except: Vec<Property>,
    /// Without it, a file that was cut off would replay as a run in which nothing is broken.
    steps: usize,
}

impl Trace {
    /// Returns the trace of the run of a report, if it has one. `except` is that of the search.
    pub fn of(report: &Report, except: PropertySet) -> Option<Trace> {
        let actions = report.run.as_ref()?.steps.iter().map(|step| step.action.clone()).collect();
        let (name, bounds) = (report.about.name.clone(), report.bounds.clone());
        Some(Trace { name, bounds, except, actions })
    }

    /// Reads the text of a file.
    ///
    /// # Errors
    ///
    /// [`TraceError`].
    // Inline like `fmt`, so that the code for JSON is compiled in the programs, which are not optimised.
    #[inline]
    pub fn parse(text: &str) -> Result<Trace, TraceError> {
        let mut lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
        let first = lines.next().filter(|(_, line)| line.contains(SCHEMA));
        let first = first.ok_or(TraceError::OtherKind)?;
        let head: serde_json::Value = parse_line(first)?;
        if head["schema"] != SCHEMA {
            return Err(TraceError::OtherKind);
        }
        if head["version"] != VERSION {
            return Err(TraceError::Version(head["version"].to_string()));
        }
        let Head { name, bounds, except, steps, .. } = parse_line(first)?;
        let actions: Vec<Action> = lines.map(parse_line).collect::<Result<_, _>>()?;
        if actions.len() != steps {
            return Err(TraceError::Length { announced: steps, found: actions.len() });
        }
        Ok(Trace { name, bounds, except: except.into_iter().collect(), actions })
    }
}

fn parse_line<T: DeserializeOwned>((number, line): (usize, &str)) -> Result<T, TraceError> {
    serde_json::from_str(line).map_err(|error| {
        TraceError::Line(number, error.to_string().replace("line 1 column", "column"))
    })
}

impl fmt::Display for Trace {
    #[inline]
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let head = serde_json::to_string(&Head {
            schema: SCHEMA.to_owned(),
            version: VERSION,
            name: self.name.clone(),
            bounds: self.bounds.clone(),
            except: self.except.iter().collect(),
            steps: self.actions.len(),
        });
        let mut lines = std::iter::once(head).chain(self.actions.iter().map(serde_json::to_string));
        lines.try_for_each(|line| writeln!(out, "{}", line.map_err(|_| fmt::Error)?))
    }
}
