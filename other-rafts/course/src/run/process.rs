//! A process of a Go harness. It reads jobs, and answers with lines of JSON.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;

use raft_support::process::shell;
use serde::de::DeserializeOwned;

use crate::build::go::Running;
use crate::shared::damage::Failure;
use crate::shared::deadline::{Deadline, POLL_INTERVAL};
use crate::shared::error::Error;
use crate::shared::exit_cause::{cause_of_early_exit, cause_of_exit};

const NO_ANSWER: &str =
    "The solution's process was killed (out of memory?), or wrote to reserved file descriptor 3.";

#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// A process is replaced after this many jobs, because the servers of old runs stay in memory.
    pub(crate) jobs: usize,
    pub(crate) bytes_of_a_line: u64,
    /// The maximum number of output lines that are buffered.
    pub(crate) waiting: usize,
}

pub(crate) struct Process<Line> {
    /// The child process, or `None` once it has exited.
    running: Option<Running>,
    /// The parsed output lines. The first is `None`, and signals that the solution's `init` has finished.
    lines: Receiver<Option<Line>>,
    has_started: bool,
    jobs: usize,
}

impl<Line: DeserializeOwned + Send + 'static> Process<Line> {
    /// Sends a job to the process `last` if it can be reused, and otherwise to a new process.
    pub(crate) fn with_job(
        last: Option<Self>,
        command: &str,
        limits: Limits,
        job: &serde_json::Value,
    ) -> Result<Self, Error> {
        let usable = last.filter(|it| it.jobs < limits.jobs);
        let mut process = usable.map_or_else(|| Self::start(command, limits), Ok)?;
        process.jobs += 1;
        if let Some(input) = process.running.as_mut().and_then(|it| it.group.child.stdin.as_mut()) {
            // Ignore a write error: if the process has exited, `line` reports that when the output ends.
            let _ = input.write_all(format!("{job}\n").as_bytes());
        }
        Ok(process)
    }

    /// Returns the next line, or the reason why the process exited. Returns `None` if the deadline passes.
    pub(crate) fn line(&mut self, deadline: Deadline<'_>) -> Option<Result<Line, Failure>> {
        while !deadline.is_over() {
            match self.lines.recv_timeout(POLL_INTERVAL) {
                Ok(Some(line)) => return Some(Ok(line)),
                Ok(None) => self.has_started = true,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return Some(Err(
                        match self.running.take().and_then(Running::errors_at_exit) {
                            Some(errors) if self.has_started => cause_of_exit(&errors),
                            Some(errors) => cause_of_early_exit(&errors),
                            None => Failure::of_harness(NO_ANSWER.to_owned()),
                        },
                    ));
                }
            }
        }
        None
    }

    fn start(command: &str, limits: Limits) -> Result<Self, Error> {
        let mut running =
            Running::start(shell(command).stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let mut output = BufReader::new(running.group.child.stdout.take().expect("it is piped"));
        let (sender, lines) = mpsc::sync_channel(limits.waiting);
        let read = move || {
            let mut line = Vec::new();
            output.by_ref().take(limits.bytes_of_a_line).read_until(b'\n', &mut line).ok()?;
            serde_json::from_slice(&line).ok()
        };
        thread::spawn(move || std::iter::from_fn(read).all(|line| sender.send(line).is_ok()));
        Ok(Process { running: Some(running), lines, has_started: false, jobs: 0 })
    }
}

/// Runs `work` on several threads in parallel, each of which starts its own process. Returns the first error.
pub(crate) fn side_by_side(
    threads: usize,
    work: impl Fn() -> Result<(), Error> + Sync,
) -> Result<(), Error> {
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads.max(1)).map(|_| scope.spawn(&work)).collect();
        workers.into_iter().try_for_each(|it| it.join().expect("a worker does not panic"))
    })
}
