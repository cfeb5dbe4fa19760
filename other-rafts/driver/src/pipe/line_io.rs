//! The process of a driver, to which lines are written and from which lines are read, each within a timeout.
//!
//! Its standard input and output are socket pairs, because sockets have timeouts. So a request costs one write
//! and one read in the calling thread, and no other thread has to watch the time.

use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::net::Shutdown;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use raft_explore::control::Control;
use raft_support::process::{ProcessGroup, shell};

use super::os;
use super::stderr_tail::{Listener, StderrTail};

/// The most bytes of a line.
pub(super) const LINE_BYTES: usize = 4 << 20;

/// The time that a process has to end by itself, or to answer although the search was stopped.
pub(super) const GRACE: Duration = Duration::from_secs(1);

/// The time after which a call that waits looks at the clock.
const TICK: Duration = Duration::from_millis(50);

/// The reason why no line came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NoLine {
    /// The process has ended, or closed a stream.
    Ended,
    /// The time is over.
    Late,
    /// The line has more than [`LINE_BYTES`].
    Endless,
    /// The search was stopped.
    Stopped,
}

/// A command of the shell that runs.
pub(super) struct Process<'c> {
    group: ProcessGroup,
    has_ended: bool,
    input: os::Socket,
    output: BufReader<os::Socket>,
    errors: Listener,
    control: Option<&'c Control>,
    /// The last line, or as much of it as has come.
    line: Vec<u8>,
}

impl<'c> Process<'c> {
    pub(super) fn start(command: &str, control: Option<&'c Control>) -> io::Result<Process<'c>> {
        let ((input, stdin), (output, stdout)) = (os::socket_pair()?, os::socket_pair()?);
        input.set_write_timeout(Some(TICK))?;
        output.set_read_timeout(Some(TICK))?;
        let (errors, stderr) = io::pipe()?;
        let errors = Listener::start(errors)?;
        let group = {
            let mut shell = shell(command);
            // Otherwise each process of Python has its own order of sets, and none repeats another.
            shell.env("PYTHONHASHSEED", std::env::var_os("PYTHONHASHSEED").unwrap_or("0".into()));
            ProcessGroup::spawn(shell.stdin(stdin).stdout(stdout).stderr(stderr))?
        };
        let (output, line) = (BufReader::new(output), Vec::new());
        Ok(Process { group, has_ended: false, input, output, errors, control, line })
    }

    pub(super) fn write(&mut self, mut bytes: &[u8], timeout: Duration) -> Result<(), NoLine> {
        let began = Instant::now();
        loop {
            match self.input.write(bytes) {
                Ok(written) if written == bytes.len() => return Ok(()),
                Ok(written) => bytes = &bytes[written..],
                Err(error) => self.survives(&error)?,
            }
            self.may_wait(began, timeout)?;
        }
    }

    /// Reads the next [`line`](Process::line), or the rest of one that was late.
    pub(super) fn read(&mut self, timeout: Duration) -> Result<(), NoLine> {
        if self.line.ends_with(b"\n") {
            self.line.clear();
        }
        let began = Instant::now();
        loop {
            match self.output.fill_buf().map(<[u8]>::len) {
                Ok(0) => return Err(NoLine::Ended),
                Ok(ready) => {
                    let mut ready = self.output.by_ref().take(ready as u64);
                    ready.read_until(b'\n', &mut self.line).map_err(|_| NoLine::Ended)?;
                }
                Err(error) => self.survives(&error)?,
            }
            if self.line.len() > LINE_BYTES {
                return Err(NoLine::Endless);
            }
            if self.line.ends_with(b"\n") {
                return Ok(());
            }
            self.may_wait(began, timeout)?;
        }
    }

    /// Returns the last line without the byte order mark with which .NET and others begin a stream.
    pub(super) fn line(&self) -> &[u8] {
        self.line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&self.line).trim_ascii()
    }

    /// Returns whether a line has begun and not ended.
    pub(super) fn is_in_line(&self) -> bool {
        !self.line().is_empty() && !self.line.ends_with(b"\n")
    }

    /// Returns what has come after the last line.
    pub(super) fn surplus(&self) -> &[u8] {
        self.output.buffer().trim_ascii()
    }

    /// Decides whether an error only says that a process that still runs is slow. Its children may keep its
    /// streams open after its end.
    fn survives(&mut self, error: &io::Error) -> Result<(), NoLine> {
        let is_slow = matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted);
        // It may have written just before its end, so the call is tried once more.
        let had_ended = self.has_ended;
        self.has_ended = !matches!(self.group.child.try_wait(), Ok(None));
        if is_slow && !had_ended { Ok(()) } else { Err(NoLine::Ended) }
    }

    fn may_wait(&self, began: Instant, timeout: Duration) -> Result<(), NoLine> {
        let is_stopped = self.control.and_then(Control::stopped).is_some();
        match began.elapsed() {
            waited if waited >= timeout => Err(NoLine::Late),
            waited if waited >= GRACE && is_stopped => Err(NoLine::Stopped),
            _ => Ok(()),
        }
    }

    /// Ends the standard input. A driver ends then, and writes what it has in its buffers.
    pub(super) fn close_input(&self) {
        let _ = self.input.shutdown(Shutdown::Write);
    }

    /// Lets the process end by itself, so that it can clean up. Returns its status if it does.
    pub(super) fn wait(&mut self) -> Option<ExitStatus> {
        self.close_input();
        self.group.wait_while(|waited| waited < GRACE).ok().flatten()
    }

    /// Kills the process with all that it has started.
    pub(super) fn kill(&mut self) -> StderrTail {
        self.group.kill();
        self.errors.finish()
    }
}

impl Drop for Process<'_> {
    fn drop(&mut self) {
        self.wait();
        self.kill();
    }
}
