//! A driver in another process, in any language. `docs/driver-protocol.md` describes what it reads and writes.

mod line_io;
mod os;
mod protocol_error;
mod stderr_tail;

use std::process::ExitStatus;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use raft_explore::control::Control;
use raft_view::verdict::Incomplete;
use serde::de::DeserializeOwned;

use crate::bounds::Bounds;
use crate::check::{CheckError, check_with};
use crate::interface::driver::{About, Answer, Connection, Driver, DriverError, Request};
use crate::interface::host::{HostOutput, Offers};
use crate::interface::wire::{AnswerLine, Handshake, VERSION};
use crate::report::{Obstacle, Report};
use crate::search::Options;
use line_io::{GRACE, NoLine, Process};
use protocol_error::{ProtocolError, STOPPED, quote};
use stderr_tail::StderrTail;

/// A command that builds its program first may take this many timeouts to send its handshake.
const TIMEOUTS_OF_A_BUILD: u32 = 60;

/// A command that runs servers, and speaks in lines of JSON on its standard input and output.
///
/// Each connection has a process group of its own. The group is killed when the connection ends, and when this
/// process ends in any way.
#[derive(Clone, Debug)]
pub struct Pipe {
    command: String,
    timeout: Duration,
    /// Set when a process sends its handshake late, but with its input open. So the command is slow, and does flush.
    starts_slowly: Arc<OnceLock<()>>,
}

impl Pipe {
    /// Returns the driver that `sh -c COMMAND` starts.
    pub fn new(command: &str) -> Pipe {
        let (command, timeout) = (command.to_owned(), Duration::from_secs(10));
        Pipe { command, timeout, starts_slowly: Arc::default() }
    }

    /// Sets the time that the driver has for an answer. The default is 10 s.
    pub fn timeout(self, timeout: Duration) -> Pipe {
        Pipe { timeout, ..self }
    }

    /// Returns this driver, with requests and starts that fail within a second when `control` is stopped.
    pub fn stopped_by<'p>(&'p self, control: &'p Control) -> impl Driver + 'p {
        Launcher { pipe: self, control: Some(control) }
    }

    /// Does what [`check_with`] does. In addition, `control` ends the wait for a driver that hangs or is
    /// still being built.
    ///
    /// # Errors
    ///
    /// As for [`check_with`].
    pub fn check(
        &self,
        bounds: &Bounds,
        options: &Options,
        control: &Control,
    ) -> Result<Report, CheckError> {
        let mut report = check_with(&self.stopped_by(control), bounds, options, control)?;
        if let Some(Obstacle::Driver(error)) = &report.obstacle
            && error.problem.starts_with(STOPPED)
        {
            report.obstacle = None;
            report.summary.incomplete_because = control.stopped().map(Incomplete::Stopped);
            report
                .notes
                .push("The search was waiting for the driver when it was stopped.".to_owned());
        }
        Ok(report)
    }
}

impl Driver for Pipe {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        Ok(Box::new(Launcher { pipe: self, control: None }.launch()?))
    }
}

/// Starts the processes of a pipe.
#[derive(Clone, Copy)]
struct Launcher<'p> {
    pipe: &'p Pipe,
    control: Option<&'p Control>,
}

impl Driver for Launcher<'_> {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        Ok(Box::new(self.launch()?))
    }
}

impl<'p> Launcher<'p> {
    fn launch(self) -> Result<Link<'p>, DriverError> {
        let process = self.start();
        let mut process =
            process.map_err(|it| it.into_driver_error(None, &StderrTail::default()))?;
        match self.await_handshake(&mut process).and_then(|()| handshake(process.line())) {
            Ok(handshake) => {
                let host = HostOutput::default();
                Ok(Link { launcher: self, process, handshake, starts: 0, runs: true, host })
            }
            Err(error) => Err(error.into_driver_error(None, &process.kill())),
        }
    }

    fn start(self) -> Result<Process<'p>, ProtocolError> {
        Process::start(&self.pipe.command, self.control).map_err(ProtocolError::NotStarted)
    }

    /// Reads the first line. A command that is silent for long either builds its program or does not flush.
    /// Both send the handshake once their input is closed, but only the first is quick when it is started again.
    fn await_handshake(self, process: &mut Process<'p>) -> Result<(), ProtocolError> {
        let timeout = self.pipe.timeout;
        let build = timeout.saturating_mul(TIMEOUTS_OF_A_BUILD);
        if self.pipe.starts_slowly.get().is_some() {
            return process.read(build).map_err(|no_line| explain(no_line, process, build));
        }
        match process.read(timeout) {
            Err(NoLine::Late) if !process.is_in_line() => process.close_input(),
            read => return read.map_err(|no_line| explain(no_line, process, timeout)),
        }
        let closed = Instant::now();
        let progress = self.control.map(|control| &control.progress);
        progress.inspect(|progress| progress.wait_for("the driver's handshake".to_owned()));
        let read = process.read(build);
        progress.inspect(|progress| progress.begin());
        read.map_err(|no_line| explain(no_line, process, build))?;
        let restart_timeout = timeout + 2 * closed.elapsed() + GRACE;
        *process = self.start()?;
        process
            .read(restart_timeout)
            .map_err(|no_line| explain(no_line, process, restart_timeout))?;
        self.pipe.starts_slowly.get_or_init(|| ());
        Ok(())
    }
}

/// A connection to a process that has sent its handshake.
struct Link<'p> {
    launcher: Launcher<'p>,
    process: Process<'p>,
    handshake: Handshake,
    /// The number of servers that the process has started.
    starts: u64,
    runs: bool,
    /// What the host has shown with the last answer.
    host: HostOutput,
}

impl Connection for Link<'_> {
    fn about(&self) -> About {
        About { name: self.handshake.name.clone(), limits: self.handshake.limits.clone() }
    }

    fn needs_order(&self) -> bool {
        self.handshake.ordered
    }

    fn offers(&self) -> Offers {
        self.handshake.host.clone()
    }

    fn host_output(&mut self) -> HostOutput {
        std::mem::take(&mut self.host)
    }

    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError> {
        if request.start.is_some() {
            let is_worn = self.handshake.most_starts.is_some_and(|most| self.starts >= most.get());
            if is_worn || !self.runs {
                *self = self.launcher.launch()?;
            }
            self.starts += 1;
        }
        self.exchange(request).or_else(|error| {
            let may_panic = std::mem::take(&mut self.runs) && self.handshake.exit_is_panic;
            let tail = self.process.kill();
            match error {
                ProtocolError::Ended(Some(status)) if may_panic && !was_killed(status) => {
                    let ended = || format!("the process ended ({status}){}", tail.end());
                    Ok(Answer::Panicked(tail.panic().unwrap_or_else(ended)))
                }
                error => Err(error.into_driver_error(Some(request), &tail)),
            }
        })
    }
}

impl Link<'_> {
    fn exchange(&mut self, request: &Request) -> Result<Answer, ProtocolError> {
        let (process, timeout) = (&mut self.process, self.launcher.pipe.timeout);
        let mut line = serde_json::to_vec(request).expect("a request has only texts and numbers");
        line.push(b'\n');
        let read = process.write(&line, timeout).and_then(|()| process.read(timeout));
        read.map_err(|no_line| explain(no_line, process, timeout))?;
        let mut answer = parse::<AnswerLine>(process.line())?;
        self.host = std::mem::take(&mut answer.host);
        let answer = answer.answer();
        match process.surplus() {
            [] => answer.ok_or_else(|| ProtocolError::lacks(process.line(), "`view` or `panic`")),
            surplus => Err(ProtocolError::Surplus(quote(surplus, 0))),
        }
    }
}

/// Returns whether SIGKILL ended a process or the child of a shell. No server does that; a lack of memory does.
fn was_killed(status: ExitStatus) -> bool {
    os::signal(status) == Some(9) || status.code() == Some(128 + 9)
}

/// Finds out why a process is silent. The process is of no use afterwards.
fn explain(no_line: NoLine, process: &mut Process<'_>, waited: Duration) -> ProtocolError {
    match no_line {
        NoLine::Stopped => ProtocolError::Stopped,
        NoLine::Endless => ProtocolError::Endless(quote(process.line(), 0)),
        NoLine::Ended => match process.wait() {
            Some(status) if status.success() && process.is_in_line() => {
                ProtocolError::NoLineEnd(quote(process.line(), 0))
            }
            status => ProtocolError::Ended(status),
        },
        NoLine::Late => {
            process.close_input();
            match process.read(GRACE) {
                Ok(()) => ProtocolError::NotFlushed,
                Err(_) if process.line().is_empty() => ProtocolError::Late(waited),
                Err(_) => ProtocolError::NoLineEnd(quote(process.line(), 0)),
            }
        }
    }
}

/// Reads a handshake. The version comes first, because another version may have other fields.
fn handshake(line: &[u8]) -> Result<Handshake, ProtocolError> {
    match parse::<serde_json::Value>(line)?.get("protocol") {
        Some(version) if *version == VERSION => parse(line),
        Some(version) => Err(ProtocolError::Version(version.to_string())),
        None => Err(ProtocolError::lacks(line, "`protocol`")),
    }
}

fn parse<T: DeserializeOwned>(line: &[u8]) -> Result<T, ProtocolError> {
    if !line.starts_with(b"{") {
        return Err(ProtocolError::NotJson(quote(line, 0)));
    }
    serde_json::from_slice(line).map_err(|error| ProtocolError::refused::<T>(line, &error))
}
