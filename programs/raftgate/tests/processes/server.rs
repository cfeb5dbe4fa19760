//! One server as a process.

use std::path::{Path, PathBuf};
use std::process::Command;

use raft_chaos::Process;

use super::program::raftd;

/// A server that can be started repeatedly on the same data.
#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) id: u64,
    directory: PathBuf,
    process: Option<Process>,
    /// The number of times it was killed.
    pub(crate) kills: u64,
    /// The number of times it was terminated.
    pub(crate) stops: u64,
}

impl Server {
    /// Creates a server that is down, and its data, in an existing directory.
    pub(crate) fn new(id: u64, directory: &Path, config: &str) -> Server {
        let (directory, process) = (directory.to_owned(), None);
        let server = Server { id, directory, process, kills: 0, stops: 0 };
        server.configure(config);
        let made =
            Command::new(raftd()).arg("init").arg("--config").arg(server.path("toml")).output();
        let made = made.expect("raftd can be started");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        server
    }

    /// Replaces the configuration, from the next start on.
    pub(crate) fn configure(&self, config: &str) {
        std::fs::write(self.path("toml"), config).expect("there is room for a configuration");
    }

    fn path(&self, extension: &str) -> PathBuf {
        self.directory.join(format!("n{}.{extension}", self.id))
    }

    /// Returns the path of its trace log.
    pub(crate) fn trace_log(&self) -> PathBuf {
        self.path("jsonl")
    }

    /// Returns the standard error output of all its processes.
    pub(crate) fn said(&self) -> String {
        std::fs::read_to_string(self.path("stderr")).unwrap_or_default()
    }

    pub(crate) fn runs(&self) -> bool {
        self.process.as_ref().is_some_and(|it| !it.is_paused())
    }

    /// Starts it, unless it is up.
    pub(crate) fn start(&mut self) {
        let (mut command, log) = (Command::new(raftd()), self.path("stderr"));
        command.arg("run").arg(self.path("toml")).arg("--trace-log").arg(self.trace_log());
        self.process.get_or_insert_with(|| Process::spawn(&mut command, &log).unwrap());
    }

    /// Sends SIGKILL, unless it is down.
    pub(crate) fn kill(&mut self) {
        self.still_there();
        self.kills += u64::from(self.process.take().is_some());
    }

    pub(crate) fn halt(&mut self) {
        self.process.iter_mut().for_each(Process::pause);
    }

    pub(crate) fn go_on(&mut self) {
        self.process.iter_mut().for_each(Process::resume);
    }

    /// Sends SIGTERM, unless it is down. The process must end with exit code 0.
    pub(crate) fn terminate(&mut self) {
        self.still_there();
        let Some(mut process) = self.process.take() else { return };
        process.terminate();
        let status = raft_testing::wait_for("its exit", || process.exit_status());
        assert_eq!(status.code(), Some(0), "n{} does not end well:\n{}", self.id, self.said());
        self.stops += 1;
    }

    /// Panics if it has ended by itself.
    pub(crate) fn still_there(&mut self) {
        if let Some(status) = self.process.as_mut().and_then(Process::exit_status) {
            panic!("n{} has ended by itself, {status}:\n{}", self.id, self.said());
        }
    }
}
