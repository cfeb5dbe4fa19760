//! What each step of a run has done in the solution, in its own names; see `trace.go`.

use std::sync::Arc;

use itertools::Itertools as _;
use raft_driver::{Answer, Driver as _, Input, Pipe, Request, Run, RunStep, Start};
use serde::Deserialize;

use crate::run::change::Change;

/// The most frames of a stack that are shown.
const MAX_FRAMES: usize = 3;

/// The most steps of an attempt to recover that are recorded.
pub(super) const MAX_HEALING: usize = 400;

/// What one input has done.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub(super) fields: Vec<(String, String)>,
    pub(super) changes: Vec<Write>,
    /// The receivers and texts of its messages, in their order.
    pub(super) sent: Vec<(u64, String)>,
    pub(super) unsaved: Option<String>,
    pub(super) panic: Option<Write>,
}

/// A new value of a field, or a message if the field is `msgs`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Write {
    pub(super) field: String,
    pub(super) value: String,
    pub(super) statement: String,
    /// The innermost frame comes first.
    stack: Vec<Frame>,
    /// `LogTerm` and `Index` of a message.
    pub(super) position: Option<(u64, u64)>,
}

/// A place in the solution.
#[derive(Clone, Debug, Deserialize)]
struct Frame {
    function: String,
    file: String,
    line: usize,
}

impl Write {
    /// Returns its function with the callers.
    pub(super) fn place(&self) -> String {
        let shown = |Frame { function, file, line }: &Frame| format!("{function} ({file}:{line})");
        self.stack.iter().take(MAX_FRAMES).map(shown).join(", from ")
    }

    pub(super) fn places(&self) -> Vec<Change> {
        let with_statement = |it| Change { statement: self.statement.clone(), ..it };
        Change::at(&self.place()).into_iter().map(with_statement).collect()
    }

    /// Returns whether the solution is to blame for a panic. Its field is a property if the Ready was wrong.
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

    /// Returns the last change of a field whose name ends like this.
    pub(super) fn change(&self, name: &str) -> Option<&Write> {
        self.changes.iter().rfind(|it| it.field.ends_with(name))
    }
}

/// A run with its records. It ends at a panic.
pub(super) struct Story<'r> {
    /// The first start of each server.
    pub(super) starts: Vec<Record>,
    /// The steps, and after them those of an attempt to recover.
    pub(super) steps: Vec<(&'r RunStep, Record)>,
    /// The number of steps before that attempt.
    pub(super) length: usize,
}

impl<'r> Story<'r> {
    /// Lets a driver that traces take a run. Returns none if it fails.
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

    /// Returns the last record of a server before a place.
    pub(super) fn before(&self, end: usize, server: u64) -> &Record {
        let last = self.steps[..end].iter().rfind(|(step, _)| step.action.server == server);
        last.map_or(&self.starts[place(server)], |it| &it.1)
    }

    /// Returns the place of the step that has sent the message which arrives at a place.
    pub(super) fn origin(&self, arrival: usize) -> Option<usize> {
        let Input::Receive { from, message, .. } = &self.steps[arrival].0.action.input else {
            return None;
        };
        self.steps[..arrival].iter().rposition(|(step, _)| {
            step.action.server == *from && step.sent.iter().any(|it| it.message == *message)
        })
    }

    /// Returns the statement that has sent that message.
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
        // The solution has ended its process, or has failed when it was asked for its last index.
        Answer::Panicked(value) => {
            Some(Record { panic: Some(Write { value, ..Write::default() }), ..Record::default() })
        }
    }
}
