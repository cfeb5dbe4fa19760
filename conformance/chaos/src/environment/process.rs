//! A server's process, which can be paused, terminated and killed, and never outlives the test.

use std::fs::{self, File};
use std::io::{self, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use raft_support::process::ProcessGroup;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

/// A process that is killed with SIGKILL when this is dropped.
#[derive(Debug)]
pub struct Process {
    group: ProcessGroup,
    log: PathBuf,
    /// The length of the log before this process.
    log_offset: usize,
    is_paused: bool,
}

impl Process {
    /// Starts a command, whose standard error is appended to `log`.
    ///
    /// # Errors
    ///
    /// The log cannot be opened, or the command cannot be started.
    pub fn spawn(command: &mut Command, log: &Path) -> io::Result<Process> {
        let file = File::options().append(true).create(true).open(log)?;
        let log_offset = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
        let group =
            ProcessGroup::spawn(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file))?;
        Ok(Process { group, log: log.to_owned(), log_offset, is_paused: false })
    }

    /// Returns what this process has logged.
    pub fn log(&self) -> String {
        let log = fs::read(&self.log).unwrap_or_default();
        String::from_utf8_lossy(log.get(self.log_offset..).unwrap_or_default()).into_owned()
    }

    /// Returns the exit status, if the process has ended.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.group.child.try_wait().ok()?
    }

    /// Returns whether the process is paused.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Sends SIGSTOP, and returns when all threads have stopped.
    pub fn pause(&mut self) {
        self.signal(Signal::STOP);
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        self.is_paused = waitid(WaitId::Pid(self.pid()), options).is_ok();
    }

    /// Sends SIGCONT.
    pub fn resume(&mut self) {
        self.signal(Signal::CONT);
        self.is_paused = false;
    }

    /// Sends SIGTERM.
    pub fn terminate(&mut self) {
        self.signal(Signal::TERM);
    }

    /// Lets every attempt to open a file or socket fail, or ends that.
    #[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "there is no prlimit"))]
    pub(crate) fn exhaust_descriptors(&self, is_exhausted: bool) {
        use rustix::process::{Resource, Rlimit, getrlimit};
        let usual = getrlimit(Resource::Nofile);
        let limit = if is_exhausted { Rlimit { current: Some(3), ..usual } } else { usual };
        // The process may have ended.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::prlimit(Some(self.pid()), Resource::Nofile, limit);
    }

    fn signal(&mut self, signal: Signal) {
        // The id of a process that has ended may be another's by now.
        if self.exit_status().is_none() {
            let _ = kill_process(self.pid(), signal);
        }
    }

    fn pid(&self) -> Pid {
        Pid::from_child(&self.group.child)
    }
}

/// Runs a command for at most this time. Returns its standard output if it succeeds, and otherwise its errors.
pub(crate) fn output_within(
    command: &mut Command,
    limit: Duration,
) -> io::Result<Result<String, String>> {
    let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
    command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
    let read = |mut file: File| file.rewind().and_then(|()| io::read_to_string(file));
    Ok(match ProcessGroup::spawn(command)?.wait_while(|waited| waited < limit)? {
        Some(status) if status.success() => Ok(read(stdout)?),
        Some(status) => Err(format!("{status}: {}", read(stderr)?.trim())),
        None => Err(format!("it has not ended within {limit:?}")),
    })
}
