//! The trace of each step of a run, with the solution's own field names; see `trace.go`.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::{Answer, Driver as _, Input, Pipe, Request, Run, RunStep, Start};
use serde::Deserialize;

use crate::run::change::Change;

/// The maximum number of stack frames that are shown.
const MAX_FRAMES: usize = 3;

/// The maximum number of steps that are recorded of a recovery after the network heals.
pub(super) const MAX_HEALING: usize = 400;

/// The effects of one input on a server.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub(super) fields: Vec<(String, String)>,
    pub(super) changes: Vec<Write>,
    /// The receiver and the text of each sent message, in order.
    pub(super) sent: Vec<(u64, String)>,
    pub(super) unsaved: Option<String>,
    pub(super) panic: Option<Write>,
}

/// A write to a field of the solution. A write to `msgs` is a sent message.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Write {
    pub(super) field: String,
    pub(super) value: String,
    pub(super) statement: String,
    /// The call stack, innermost frame first.
    stack: Vec<Frame>,
    /// `LogTerm` and `Index` of a message.
    pub(super) position: Option<(u64, u64)>,
}

/// A stack frame in the solution.
#[derive(Clone, Debug, Deserialize)]
struct Frame {
    function: String,
    file: String,
    line: usize,
}

impl Write {
    /// Formats the function that made the write, followed by its callers.
    pub(super) fn place(&self) -> String {
        let shown = |Frame { function, file, line }: &Frame| format!("{function} ({file}:{line})");
        self.stack.iter().take(MAX_FRAMES).map(shown).join(", from ")
    }

    pub(super) fn places(&self) -> Vec<Change> {
        let with_statement = |it| Change { statement: self.statement.clone(), ..it };
        Change::at(&self.place()).into_iter().map(with_statement).collect()
    }

    /// Returns whether the solution is to blame for this panic. If the driver panicked over an invalid `Ready`, `field`
    /// names the violated property.
    pub(super) fn is_of_the_solution(&self) -> bool {
        let is_about_files =
            ["no such file", "permission denied"].iter().any(|it| self.value.contains(it));
        !self.field.is_empty() || !self.stack.is_empty() && !is_about_files
    }
}

impl Record {
    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.fields.iter().find(|it| it.0 == name).map(|it| it.1.as_str())
    }

    /// Returns the last write to a field whose name ends with `name`.
    pub(super) fn change(&self, name: &str) -> Option<&Write> {
        self.changes.iter().rfind(|it| it.field.ends_with(name))
    }
}

/// A run with the record of each step. It stops at the first panic.
pub(super) struct Story<'r> {
    /// The record of each server's initial start.
    pub(super) starts: Vec<Record>,
    /// The steps of the run, followed by the steps of the attempted recovery.
    pub(super) steps: Vec<(&'r RunStep, Record)>,
    /// The number of steps before the attempted recovery.
    pub(super) length: usize,
}

impl<'r> Story<'r> {
    /// Replays a run on a driver that has tracing enabled. Returns `None` if the driver fails.
    pub(super) fn of(driver: &Pipe, run: &'r Run) -> Option<Story<'r>> {
        let servers: Vec<u64> = (1..=run.start.len() as u64).collect();
        let mut story = Story { starts: Vec::new(), steps: Vec::new(), length: run.steps.len() };
        let mut connections = Vec::new();
        for &id in &servers {
            let mut connection = driver.connect().ok()?;
            let start = Some(Start { id, servers: servers.clone() });
            story
                .starts
                .push(record(connection.ask(&Request { start, inputs: Vec::new() }).ok()?)?);
            connections.push(connection);
        }
        let healing = run.stuck.iter().flat_map(|it| &it.steps).take(MAX_HEALING);
        for step in run.steps.iter().chain(healing) {
            if story.panic().is_some() {
                break;
            }
            let request =
                Request { start: None, inputs: vec![Arc::new(step.action.input.clone())] };
            let answer = connections[place(step.action.server)].ask(&request).ok()?;
            story.steps.push((step, record(answer)?));
        }
        story.length = story.length.min(story.steps.len());
        Some(story)
    }

    pub(super) fn panic(&self) -> Option<&Write> {
        let mut records = self.starts.iter().chain(self.steps.last().map(|it| &it.1));
        records.find_map(|it| it.panic.as_ref())
    }

    /// Returns a server's last record before the step index `end`.
    pub(super) fn before(&self, end: usize, server: u64) -> &Record {
        let last = self.steps[..end].iter().rfind(|(step, _)| step.action.server == server);
        last.map_or(&self.starts[place(server)], |it| &it.1)
    }

    /// Returns the index of the step that sent the message that step `arrival` delivers.
    pub(super) fn origin(&self, arrival: usize) -> Option<usize> {
        let Input::Receive { from, message, .. } = &self.steps[arrival].0.action.input else {
            return None;
        };
        self.steps[..arrival].iter().rposition(|(step, _)| {
            step.action.server == *from && step.sent.iter().any(|it| it.message == *message)
        })
    }

    /// Returns the statement that sent the message that step `arrival` delivers.
    pub(super) fn sender(&self, arrival: usize) -> Option<&Write> {
        let message = self.steps[arrival].0.message.as_ref()?;
        self.steps[self.origin(arrival)?].1.changes.iter().find(|it| it.value == message.text)
    }
}

fn place(server: u64) -> usize {
    usize::try_from(server - 1).expect("there are at most five servers")
}

fn record(answer: Answer) -> Option<Record> {
    match answer {
        Answer::Done(_, view) => serde_json::from_str(view.more.get("trace")?).ok(),
        // The solution exited, or panicked when the driver asked for its last index.
        Answer::Panicked(value) => {
            Some(Record { panic: Some(Write { value, ..Write::default() }), ..Record::default() })
        }
    }
}
