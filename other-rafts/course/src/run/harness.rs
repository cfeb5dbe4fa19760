//! The client of the Go process that runs clusters of a solution; see `main.go`. The process is restarted whenever the
//! solution makes it exit.

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use crate::run::process::{Limits, Process};
use crate::run::record::{RunRecord, StepRecord};
use crate::run::script::{Script, ScriptStep};
use crate::shared::damage::{Damage, Failure};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::stage::{Features, Profile, Stage};

const LIMITS: Limits = Limits { jobs: 200, bytes_of_a_line: 16 << 20, waiting: 256 };

pub(crate) const TIME_TO_RECORD: Duration = Duration::from_secs(20);

/// How much the harness reports of a run.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(crate) enum Detail {
    Verdict,
    Steps,
    /// The steps, each with the resulting state of its server.
    Records,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    Profile(Profile),
    Step(ScriptStep),
    Record(Box<StepRecord>),
    End(Option<Failure>),
}

/// A built solution, and the process that currently runs it.
pub(crate) struct Harness {
    pub(crate) command: String,
    pub(crate) profile: Profile,
    process: Option<Process<Line>>,
}

impl Harness {
    pub(crate) fn new(command: &str, profile: &Profile) -> Harness {
        Harness { command: command.to_owned(), profile: profile.clone(), process: None }
    }

    /// Finds out which features a solution implements. Also returns the failure, if any, that ended the probe early.
    pub(crate) fn probe(
        command: &str,
        unasked: bool,
        deadline: Deadline<'_>,
    ) -> Result<(Harness, Option<Failure>), Error> {
        let is_ours =
            |it: &Option<Failure>| it.as_ref().is_some_and(|it| it.damage == Damage::HarnessFailed);
        let first = Harness::probe_once(command, unasked, deadline)?;
        if is_ours(&first.1) {
            // Retry with the workaround in `locks/once.go`. It changes a solution's behaviour, so it is used only if
            // the harness fails without it.
            let command = format!("export RAFTCHECK_ONCE_OUTSIDE=1; {command}");
            let second = Harness::probe_once(&command, unasked, deadline);
            return Ok(second.ok().filter(|it| !is_ours(&it.1)).unwrap_or(first));
        }
        Ok(first)
    }

    fn probe_once(
        command: &str,
        unasked: bool,
        deadline: Deadline<'_>,
    ) -> Result<(Harness, Option<Failure>), Error> {
        let mut harness = Harness::new(command, &Profile::default());
        harness.profile.unasked = unasked;
        let played = harness.ask(json!({"do": "probe", "servers": 3, "seed": 1}), deadline)?;
        match played.map(|it| it.failure) {
            None if deadline.is_interrupted() => Err(Error::Interrupted),
            None => Err(Error::Start("its process does not respond".to_owned())),
            Some(Some(failure)) if !harness.profile.has(Stage::Elections) => {
                Err(Error::Start(failure.text))
            }
            Some(failure) => Ok((harness, failure)),
        }
    }

    /// Returns a harness with a new process, so that no package-level variable keeps state from earlier runs.
    pub(crate) fn fresh(&self) -> Harness {
        Harness::new(&self.command, &self.profile)
    }

    /// Replays a script, and continues with random steps if `walk` is given. Returns `None` if the deadline passes.
    pub(crate) fn play(
        &mut self,
        script: &Script,
        walk: Option<Features>,
        detail: Detail,
        deadline: Deadline<'_>,
    ) -> Result<Option<RunRecord>, Error> {
        let Script { servers, seed, steps } = script;
        let job = json!({
            "do": "play", "servers": servers, "seed": seed, "steps": steps, "walk": walk,
            "with_steps": detail >= Detail::Steps, "with_records": detail == Detail::Records,
        });
        self.ask(job, deadline)
    }

    /// Runs a cluster without controlling its schedule, for the race detector. A data race terminates the process.
    /// Returns `None` if the deadline passes.
    pub(crate) fn race(&mut self, deadline: Deadline<'_>) -> Result<Option<RunRecord>, Error> {
        self.ask(json!({"do": "race"}), deadline)
    }

    fn ask(
        &mut self,
        mut job: serde_json::Value,
        deadline: Deadline<'_>,
    ) -> Result<Option<RunRecord>, Error> {
        if deadline.is_over() {
            return Ok(None);
        }
        job["profile"] = json!(self.profile);
        let mut process = Process::with_job(self.process.take(), &self.command, LIMITS, &job)?;
        let mut played = RunRecord::default();
        while let Some(line) = process.line(deadline) {
            match line {
                Ok(Line::Profile(profile)) => self.profile = profile,
                Ok(Line::Step(step)) => played.steps.push((step, None)),
                Ok(Line::Record(record)) => match played.steps.last_mut() {
                    Some((_, after)) => *after = Some(*record),
                    None => played.start.push(*record),
                },
                Ok(Line::End(failure)) => {
                    played.failure = failure;
                    let has_ended =
                        matches!(played.damage(), Some(Damage::BusyLoop | Damage::HarnessFailed));
                    self.process = (!has_ended).then_some(process);
                    return Ok(Some(played));
                }
                Err(exit) => return Ok(Some(RunRecord { failure: Some(exit), ..played })),
            }
        }
        Ok(None)
    }
}
