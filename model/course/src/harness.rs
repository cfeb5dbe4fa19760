//! The process that runs clusters of a solution; see `main.go`. It is started again whenever a solution ends it.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;

use itertools::Itertools as _;
use serde::Deserialize;
use serde_json::json;

use crate::deadline::{Deadline, GLANCE};
use crate::error::Error;
use crate::go::{LAST_WORDS, Running, shell};
use crate::scene::{Damage, Failure, Played, Scene};
use crate::script::{Script, Step};
use crate::stage::{Features, Profile, Stage};

/// The servers of old runs stay in memory, so a process is replaced after so many.
const MOST_JOBS: usize = 200;

const LONGEST_LINE: u64 = 16 << 20;

/// The most lines that wait to be read.
const MOST_WAITING: usize = 256;

/// The most frames of a stack that are shown.
const MOST_FRAMES: usize = 3;

/// How much the harness tells of a run.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(crate) enum Tell {
    End,
    Steps,
    Scenes,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    Profile(Profile),
    Step(Step),
    Scene(Box<Scene>),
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

    /// Finds out what is written of a solution.
    pub(crate) fn probe(command: &str, deadline: Deadline<'_>) -> Result<Harness, Error> {
        let mut harness = Harness::new(command, &Profile::default());
        let played = harness.ask(json!({"do": "probe", "servers": 3, "seed": 1}), deadline)?;
        match played.map(|it| it.failure) {
            None if deadline.is_interrupted() => Err(Error::Interrupted),
            None => Err(Error::Start("it does not answer".to_owned())),
            Some(Some(failure)) if !harness.profile.has(Stage::Elections) => {
                Err(Error::Start(failure.text))
            }
            Some(_) => Ok(harness),
        }
    }

    /// Takes the steps of a script, and then random ones if a walk is asked for. Returns none at the deadline.
    pub(crate) fn play(
        &mut self,
        script: &Script,
        walk: Option<Features>,
        tell: Tell,
        deadline: Deadline<'_>,
    ) -> Result<Option<Played>, Error> {
        let Script { servers, seed, steps } = script;
        let job = json!({
            "do": "play", "servers": servers, "seed": seed, "steps": steps, "walk": walk,
            "tell_steps": tell >= Tell::Steps, "tell_scenes": tell == Tell::Scenes,
        });
        self.ask(job, deadline)
    }

    /// Lets a cluster run freely. A race ends the process. Returns none at the deadline.
    pub(crate) fn race(&mut self, deadline: Deadline<'_>) -> Result<Option<Played>, Error> {
        self.ask(json!({"do": "race"}), deadline)
    }

    fn ask(
        &mut self,
        mut job: serde_json::Value,
        deadline: Deadline<'_>,
    ) -> Result<Option<Played>, Error> {
        if deadline.is_over() {
            return Ok(None);
        }
        let usable = self.process.take().filter(|it| it.jobs < MOST_JOBS);
        let mut process = usable.map_or_else(|| Process::start(&self.command), Ok)?;
        job["profile"] = json!(self.profile);
        process.give(&job);
        let mut played = Played::default();
        while !deadline.is_over() {
            match process.lines.recv_timeout(GLANCE) {
                Ok(Line::Profile(profile)) => self.profile = profile,
                Ok(Line::Step(step)) => played.steps.push((step, None)),
                Ok(Line::Scene(scene)) => match played.steps.last_mut() {
                    Some((_, after)) => *after = Some(*scene),
                    None => played.start.push(*scene),
                },
                Ok(Line::End(failure)) => {
                    played.failure = failure;
                    self.process = (played.damage() != Some(Damage::NoBusyLoop)).then_some(process);
                    return Ok(Some(played));
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let text = cause_of_death(&process.running.last_words());
                    played.failure = Some(Failure { property: Damage::NoPanic, text });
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
        let mut output = BufReader::new(running.child.stdout.take().expect("it is piped"));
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
        if let Some(input) = &mut self.running.child.stdin {
            // The end of its output shows that a process has ended.
            let _ = input.write_all(format!("{job}\n").as_bytes());
        }
    }
}

/// Returns the runtime's report with only the solution's frames, or else the last line.
fn cause_of_death(words: &str) -> String {
    let Some(first) =
        words.lines().next().filter(|line| LAST_WORDS.iter().any(|it| line.starts_with(it)))
    else {
        let last = words.lines().rfind(|it| !it.trim().is_empty());
        return format!("The solution ends its process. Its last line: {}", last.unwrap_or("none"));
    };
    let stacks = words[first.len()..].trim_start().split("\n\n");
    let lines = if first.contains("RACE") {
        let access = |stack: &str| {
            format!("{} in {}", stack.split(" at ").next().unwrap_or_default(), places(stack))
        };
        stacks.take(2).map(access).collect_vec()
    } else {
        stacks
            .map(places)
            .filter(|it| !it.is_empty())
            .take(1)
            .map(|it| format!("in {it}"))
            .collect()
    };
    std::iter::once(first.to_owned()).chain(lines).join("\n  ")
}

fn places(stack: &str) -> String {
    let place = |(function, file): (&str, &str)| {
        let (_, name) =
            function.trim().strip_prefix("course/")?.rsplit_once('(')?.0.split_once('.')?;
        let line = file.rsplit('/').next()?.split(' ').next()?;
        Some(format!("{} ({line})", name.trim_start_matches("(*Raft).")))
    };
    let own = stack
        .lines()
        .tuple_windows()
        .filter(|(function, _): &(&str, &str)| !function.contains("/labgob."));
    own.filter_map(place).take(MOST_FRAMES).join(", from ")
}
