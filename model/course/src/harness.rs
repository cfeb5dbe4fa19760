//! The process that runs clusters of a solution; see `main.go`. It is started again whenever a solution ends it.

#[cfg(test)]
mod tests;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;

use raft_support::process::shell;
use serde::Deserialize;
use serde_json::json;

use crate::damage::{Damage, Failure};
use crate::deadline::{Deadline, POLL_INTERVAL};
use crate::error::Error;
use crate::exit_cause::cause_of_exit;
use crate::go::Running;
use crate::record::{RunRecord, StepRecord};
use crate::script::{Script, ScriptStep};
use crate::stage::{Features, Profile, Stage};

/// The servers of old runs stay in memory, so a process is replaced after so many.
const MOST_JOBS: usize = 200;

const LONGEST_LINE: u64 = 16 << 20;

/// The most lines that wait to be read.
const MOST_WAITING: usize = 256;

const NO_ANSWER: &str =
    "The process was killed, perhaps for lack of memory, or it has written to descriptor 3.";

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
    process: Option<Process>,
}

struct Process {
    running: Running,
    lines: Receiver<Line>,
    jobs: usize,
}

impl Harness {
    pub(crate) fn new(command: &str, profile: &Profile) -> Harness {
        Harness { command: command.to_owned(), profile: profile.clone(), process: None }
    }

    /// Finds out what is written of a solution. Returns also the failure that has kept it from trying all.
    pub(crate) fn probe(
        command: &str,
        deadline: Deadline<'_>,
    ) -> Result<(Harness, Option<Failure>), Error> {
        let is_ours =
            |it: &Option<Failure>| it.as_ref().is_some_and(|it| it.damage == Damage::HarnessFailed);
        let first = Harness::probe_once(command, deadline)?;
        if is_ours(&first.1) {
            // See `locks/once.go`. This changes what a solution does, so it is only for those that need it.
            let second = Harness::probe_once(
                &format!("export RAFTCHECK_ONCE_OUTSIDE=1; {command}"),
                deadline,
            );
            return Ok(second.ok().filter(|it| !is_ours(&it.1)).unwrap_or(first));
        }
        Ok(first)
    }

    fn probe_once(
        command: &str,
        deadline: Deadline<'_>,
    ) -> Result<(Harness, Option<Failure>), Error> {
        let mut harness = Harness::new(command, &Profile::default());
        let played = harness.ask(json!({"do": "probe", "servers": 3, "seed": 1}), deadline)?;
        match played.map(|it| it.failure) {
            None if deadline.is_interrupted() => Err(Error::Interrupted),
            None => Err(Error::Start("it does not answer".to_owned())),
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
        let usable = self.process.take().filter(|it| it.jobs < MOST_JOBS);
        let mut process = usable.map_or_else(|| Process::start(&self.command), Ok)?;
        job["profile"] = json!(self.profile);
        process.give(&job);
        let mut played = RunRecord::default();
        while !deadline.is_over() {
            match process.lines.recv_timeout(POLL_INTERVAL) {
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
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    played.failure = Some(match process.running.errors_at_exit() {
                        Some(errors) => cause_of_exit(&errors),
                        None => Failure::of_harness(NO_ANSWER.to_owned()),
                    });
                    return Ok(Some(played));
                }
            }
        }
        Ok(None)
    }
}

impl Process {
    fn start(command: &str) -> Result<Process, Error> {
        let mut running =
            Running::start(shell(command).stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let mut output = BufReader::new(running.group.child.stdout.take().expect("it is piped"));
        let (sender, lines) = mpsc::sync_channel(MOST_WAITING);
        let read = move || {
            let mut line = Vec::new();
            output.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line).ok()?;
            serde_json::from_slice(&line).ok()
        };
        thread::spawn(move || std::iter::from_fn(read).all(|line| sender.send(line).is_ok()));
        Ok(Process { running, lines, jobs: 0 })
    }

    fn give(&mut self, job: &serde_json::Value) {
        self.jobs += 1;
        if let Some(input) = &mut self.running.group.child.stdin {
            // The end of its output shows that a process has ended.
            let _ = input.write_all(format!("{job}\n").as_bytes());
        }
    }
}
