//! The client of the Go process that executes runs; see `go/kv/main.go`. The process is restarted whenever the solution
//! makes it exit.

use serde_json::json;

use super::history::{Call, Event, Judgement, Kind, calls, judge};
use super::script::Script;
use crate::run::process::{Limits, Process};
use crate::shared::damage::{Damage, Failure};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;

const LIMITS: Limits = Limits { jobs: 60, bytes_of_a_line: 1 << 20, waiting: 64 };

/// The maximum number of events in a run.
const MAX_EVENTS: usize = 100_000;

/// The maximum total size of the strings in a run's events, in MiB.
const MAX_TEXT: usize = 32;

/// A property that a run can violate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Property {
    Linearizable,
    CallsEnd,
    LogIsTrimmed,
    NoPanic,
    /// Not a property of the solution, and so no verdict: the harness or its virtual time has failed.
    Harness,
}

impl Property {
    pub(super) fn name(self) -> &'static str {
        match self {
            Property::Linearizable => "linearizable",
            Property::CallsEnd => "calls-end",
            Property::LogIsTrimmed => "log-is-trimmed",
            Property::NoPanic => "no-panic",
            Property::Harness => "harness",
        }
    }
}

/// How much the harness reports of a run.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Detail {
    Calls,
    /// In addition to the calls: the clerks' requests, and the solution's own output.
    Requests,
    /// In addition to `Requests`: the calls of `Start` and the messages on `applyCh`.
    Commands,
}

/// A run that has ended.
pub(super) struct Run {
    pub(super) events: Vec<Event>,
    pub(super) calls: Vec<Call>,
    /// The violated property and a description. The description is empty if `conflict` explains the failure.
    pub(super) failure: Option<(Property, String)>,
    /// Calls whose results cannot all be correct, ordered by return time.
    pub(super) conflict: Vec<Call>,
}

impl Run {
    /// Checks a run's events against the properties. `exit` is the failure that terminated the process, if any.
    pub(super) fn of(events: Vec<Event>, exit: Option<(Property, String)>) -> Run {
        let broken = events.iter().find(|it| it.kind == Kind::Broken).map(|event| {
            let known = [Property::CallsEnd, Property::LogIsTrimmed]
                .into_iter()
                .find(|it| it.name() == event.op);
            (known.unwrap_or(Property::Harness), event.text.clone())
        });
        let calls = calls(&events);
        let (failure, conflict) = match judge(&calls) {
            _ if exit.is_some() => (exit, Vec::new()),
            Judgement::Linearizable => (broken, Vec::new()),
            Judgement::Conflict(calls) => (Some((Property::Linearizable, String::new())), calls),
            Judgement::GaveUp => (
                Some((
                    Property::Harness,
                    "A history is too complex for the linearizability checker.".to_owned(),
                )),
                Vec::new(),
            ),
        };
        Run { events, calls, failure, conflict }
    }

    pub(super) fn broken(&self) -> Option<Property> {
        self.failure.as_ref().map(|it| it.0)
    }

    pub(super) fn has(&self, kind: Kind) -> bool {
        self.events.iter().any(|it| it.kind == kind)
    }
}

/// Executes runs on a built service.
pub(super) struct Runner<'c> {
    command: &'c str,
    detail: Detail,
    process: Option<Process<Event>>,
}

impl<'c> Runner<'c> {
    pub(super) fn new(command: &'c str, detail: Detail) -> Runner<'c> {
        Runner { command, detail, process: None }
    }

    /// Executes a run. Returns `None` if the deadline passes.
    pub(super) fn take(
        &mut self,
        script: &Script,
        deadline: Deadline<'_>,
    ) -> Result<Option<Run>, Error> {
        if deadline.is_over() {
            return Ok(None);
        }
        let mut job = json!(script);
        job["detailed"] = json!(self.detail >= Detail::Requests);
        job["tapped"] = json!(self.detail == Detail::Commands);
        let mut process = Process::with_job(self.process.take(), self.command, LIMITS, &job)?;
        let (mut events, mut bytes) = (Vec::new(), 0);
        while let Some(event) = process.line(deadline) {
            let exit = match event {
                Ok(event) if event.kind == Kind::End => {
                    let has_ended =
                        events.last().is_some_and(|it: &Event| it.op == Property::Harness.name());
                    self.process = (!has_ended).then_some(process);
                    return Ok(Some(Run::of(events, None)));
                }
                Ok(_) if events.len() == MAX_EVENTS => {
                    (Property::Harness, format!("A run exceeded the limit of {MAX_EVENTS} events."))
                }
                Ok(_) if bytes > MAX_TEXT << 20 => (
                    Property::Harness,
                    format!("A run exceeded the limit of {MAX_TEXT} MiB of events."),
                ),
                Ok(event) => {
                    bytes += event.bytes();
                    events.push(event);
                    continue;
                }
                Err(cause) => exit_of(cause),
            };
            return Ok(Some(Run::of(events, Some(exit))));
        }
        Ok(None)
    }
}

/// Maps the cause of a process's exit to the violated property and its description.
pub(super) fn exit_of(cause: Failure) -> (Property, String) {
    (if cause.damage == Damage::Panic { Property::NoPanic } else { Property::Harness }, cause.text)
}
