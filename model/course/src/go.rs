//! The Go toolchain, and the programs that it builds.

use std::io::{BufRead as _, BufReader, Read};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;

use raft_cli::options::shell_word;

use crate::deadline::{Deadline, GLANCE};
use crate::error::Error;

/// The first version with `testing/synctest` is 1.25.
const LEAST_MINOR: u32 = 25;

/// The most that is kept of what a program prints, in bytes.
const MOST_KEPT: usize = 32 << 10;

/// The size of a file that a solution may write, in blocks of 512 bytes. Some have a debug log.
const LARGEST_FILE: u64 = 20_000;

/// The beginnings of the lines with which Go's runtime says why it ends a program.
pub(crate) const LAST_WORDS: [&str; 3] = ["panic: ", "fatal error: ", "WARNING: DATA RACE"];

/// A Go toolchain that is new enough.
#[derive(Clone, Debug)]
pub struct Go {
    program: PathBuf,
}

impl Go {
    /// Finds the toolchain that the command `go` stands for.
    ///
    /// # Errors
    ///
    /// If there is none, or if it is too old.
    pub fn find() -> Result<Go, Error> {
        let asked =
            Command::new("go").args(["env", "GOVERSION", "GOROOT"]).current_dir("/").output();
        let text = String::from_utf8_lossy(&asked.map_err(Error::NoGo)?.stdout).into_owned();
        let (version, root) = text.trim_end().split_once('\n').unwrap_or((text.trim(), ""));
        let minor = version.split_once("go1.").and_then(|(_, rest)| {
            rest.split(|it: char| !it.is_ascii_digit()).next()?.parse::<u32>().ok()
        });
        if minor < Some(LEAST_MINOR) {
            return Err(Error::OldGo(version.to_owned()));
        }
        Ok(Go { program: Path::new(root).join("bin/go") })
    }

    /// Runs a command of Go that builds something in a module.
    pub(crate) fn build(
        &self,
        module: &Path,
        scratch: &Path,
        args: &[&str],
        deadline: Deadline<'_>,
    ) -> Result<(), Error> {
        let mut command = Command::new(&self.program);
        // Without the paths of the copy, Go's cache knows the packages from the last check.
        let flags = "-mod=mod -trimpath -buildvcs=false -ldflags=-s";
        command.envs([
            ("GOFLAGS", flags),
            ("GO111MODULE", "on"),
            ("GOWORK", "off"),
            ("GOTOOLCHAIN", "local"),
        ]);
        // Go leaves its temporary files behind if it is ended.
        command.env("GOTMPDIR", scratch);
        match finish(command.args(args).current_dir(module), deadline)? {
            _ if deadline.is_interrupted() => Err(Error::Interrupted),
            (Some(true), _) => Ok(()),
            (Some(false), text) => Err(Error::Build(text)),
            (None, _) => Err(Error::Build("Go takes too long".to_owned())),
        }
    }
}

/// Returns the line for `sh` that runs a solution in the folder of its program, with limits on its files and memory.
/// Its standard output goes to standard error, and descriptor 3 takes its place.
pub(crate) fn confined(program: &Path, most_bytes: u64) -> String {
    let word = |path: &Path| shell_word(&path.to_string_lossy());
    let limits =
        format!("{{ ulimit -d {}; ulimit -f {LARGEST_FILE}; }} 2>/dev/null", most_bytes >> 10);
    let folder = word(program.parent().unwrap_or(program));
    format!("{limits}; cd {folder} && exec {} 3>&1 1>&2", word(program))
}

/// Returns a command that Ctrl-C does not reach: the end of its process would look like a panic.
pub(crate) fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]).process_group(0);
    command
}

/// A process that ends with its owner.
pub(crate) struct Running {
    pub(crate) child: Child,
    words: Option<thread::JoinHandle<String>>,
}

impl Running {
    pub(crate) fn start(command: &mut Command) -> Result<Running, Error> {
        let started = command.stderr(Stdio::piped()).spawn();
        let mut child = started.map_err(Error::at(command.get_program()))?;
        let words = child.stderr.take().map(|errors| thread::spawn(|| last_words(errors)));
        Ok(Running { child, words })
    }

    /// Returns what an ended process has last written to standard error.
    pub(crate) fn last_words(mut self) -> String {
        let _ = self.child.kill();
        self.words.take().and_then(|it| it.join().ok()).unwrap_or_default()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a command. Returns whether it has succeeded, if it has ended in time, and its last words.
pub(crate) fn finish(
    command: &mut Command,
    deadline: Deadline<'_>,
) -> Result<(Option<bool>, String), Error> {
    let mut running = Running::start(command.stdin(Stdio::null()).stdout(Stdio::null()))?;
    while !deadline.is_over() {
        if let Some(status) = running.child.try_wait().map_err(Error::at(command.get_program()))? {
            return Ok((Some(status.success()), running.last_words()));
        }
        thread::sleep(GLANCE / 4);
    }
    Ok((None, String::new()))
}

/// Reads to the end. Returns the beginning of the runtime's report if there is one, and else the last lines.
fn last_words(from: impl Read) -> String {
    let (mut from, mut line, mut kept, mut is_report) =
        (BufReader::new(from), Vec::new(), Vec::new(), false);
    while from
        .by_ref()
        .take(MOST_KEPT as u64)
        .read_until(b'\n', &mut line)
        .is_ok_and(|read| read > 0)
    {
        if !is_report && LAST_WORDS.iter().any(|it| line.starts_with(it.as_bytes())) {
            (kept, is_report) = (Vec::new(), true);
        }
        if !is_report && kept.len() >= MOST_KEPT {
            kept.drain(..kept.len() - MOST_KEPT / 2);
        }
        if kept.len() < MOST_KEPT {
            kept.extend(&line);
        }
        line.clear();
    }
    String::from_utf8_lossy(&kept).into_owned()
}
