//! The process that runs clusters of a solution; see `main.go`. It is started again whenever a solution ends it.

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
    /// The steps, each with its server afterwards.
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

/// A solution that has been built.
pub(crate) struct Harness {
    pub(crate) command: String,
    pub(crate) profile: Profile,
    process: Option<Process<Line>>,
}

impl Harness {
    pub(crate) fn new(command: &str, profile: &Profile) -> Harness {
        Harness { command: command.to_owned(), profile: profile.clone(), process: None }
    }

    /// Finds out what is written of a solution. Returns also the failure that has kept it from trying all.
    pub(crate) fn probe(
        command: &str,
        unasked: bool,
        deadline: Deadline<'_>,
    ) -> Result<(Harness, Option<Failure>), Error> {
        let is_ours =
            |it: &Option<Failure>| it.as_ref().is_some_and(|it| it.damage == Damage::HarnessFailed);
        let first = Harness::probe_once(command, unasked, deadline)?;
        if is_ours(&first.1) {
            // See `locks/once.go`. This changes what a solution does, so it is only for those that need it.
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

    /// Returns a harness whose solution has nothing from earlier runs in the variables of its package.
    pub(crate) fn fresh(&self) -> Harness {
        Harness::new(&self.command, &self.profile)
    }

    /// Takes the steps of a script, and then random ones if a walk is asked for. Returns none at the deadline.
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

    /// Lets a cluster run freely. A race ends the process. Returns none at the deadline.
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
