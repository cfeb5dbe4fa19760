//! The Go toolchain, and the programs that it builds.

use std::io::{BufRead as _, BufReader, Read, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;

use itertools::Itertools as _;
use raft_cli::options::shell_word;
use raft_support::process::ProcessGroup;

use crate::build::package_layout::Layout;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::exit_cause::{EXIT, RUNTIME_REPORTS};

/// The oldest supported minor version.
pub(crate) const LEAST_MINOR: u32 = 27;

/// The maximum number of bytes that are read from a command's standard output.
const MAX_READ: u64 = 32 << 20;

/// The maximum number of bytes that are kept of a process's standard error.
const MAX_KEPT: usize = 32 << 10;

/// The maximum size of a file that a solution may write, in blocks of 512 bytes. Some solutions write a debug log.
const LARGEST_FILE: u64 = 20_000;

/// The arguments that make `go` print its version and its directories.
const ABOUT: [&str; 4] = ["env", "GOVERSION", "GOROOT", "GOPATH"];

/// A Go toolchain that is new enough.
#[derive(Clone, Debug)]
pub struct Go {
    root: PathBuf,
    gopath: String,
    /// The minor and patch version: `(25, 5)` for Go 1.25.5.
    pub(crate) version: (u32, u32),
}

/// Parses the minor and patch version from a text such as `go1.25.5` or `1.22`.
pub(crate) fn version(text: &str) -> Option<(u32, u32)> {
    let number = |text: &str| text.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok();
    let mut parts = text.split_once("1.")?.1.split('.');
    Some((number(parts.next()?)?, parts.next().and_then(number).unwrap_or(0)))
}

impl Go {
    /// Finds the toolchain that the `go` command runs.
    ///
    /// # Errors
    ///
    /// If Go is not installed or is too old, or if the operating system is not a Unix.
    pub fn find() -> Result<Go, Error> {
        if cfg!(not(unix)) {
            return Err(Error::of("/bin/sh", "checking a lab solution needs Linux, macOS or WSL"));
        }
        let asked = Command::new("go").args(ABOUT).current_dir("/").output();
        Go::described_by(&String::from_utf8_lossy(&asked.map_err(Error::NoGo)?.stdout))
    }

    fn described_by(text: &str) -> Result<Go, Error> {
        let (name, root, gopath) = text.lines().next_tuple().unwrap_or((text.trim(), "", ""));
        let version = version(name).filter(|it| it.0 >= LEAST_MINOR);
        let version = version.ok_or_else(|| Error::OldGo(name.to_owned()))?;
        Ok(Go { root: root.into(), gopath: gopath.to_owned(), version })
    }

    /// Returns the toolchain that `go` selects in a package. It differs from `self` if the solution's `go.mod` requires
    /// a newer version.
    pub(crate) fn chosen_in(&self, package: &Path, layout: &Layout, deadline: Deadline<'_>) -> Go {
        let newer = || {
            layout.directive("go").and_then(version).filter(|it| *it > self.version)?;
            let said = output(Command::new("go").args(ABOUT).current_dir(package), deadline)?;
            Go::described_by(&std::io::read_to_string(said).ok()?).ok()
        };
        newer().unwrap_or_else(|| self.clone())
    }

    pub(crate) fn is_standard(&self, import: &str) -> bool {
        !import.starts_with('.') && self.root.join("src").join(import).is_dir()
    }

    /// Returns a `go` command that runs in the student's own package, with the settings that the student would use. It
    /// writes nothing there.
    pub(crate) fn in_place(&self, package: &Path, layout: &Layout) -> Command {
        let mut command = self.command("-buildvcs=false");
        layout.configure(command.current_dir(package), &self.gopath);
        command
    }

    fn command(&self, flags: &str) -> Command {
        let mut command = Command::new(self.root.join("bin/go"));
        command.env("GOFLAGS", flags).env("GOTOOLCHAIN", "local").env("GOROOT", &self.root);
        command
    }

    /// Returns a `go` command that runs in a module of the temporary copy.
    pub(crate) fn in_copy(&self, module: &Path) -> Command {
        // `-trimpath` keeps the temporary path out of the build, so Go can reuse its cache from earlier checks.
        let mut command = self.command("-mod=mod -trimpath -buildvcs=false -ldflags=-s");
        command.env("GO111MODULE", "on").env("GOWORK", "off").current_dir(module);
        command
    }
}

/// Runs a `go` command that builds something.
pub(crate) fn build(
    command: &mut Command,
    scratch: &Path,
    deadline: Deadline<'_>,
) -> Result<(), Error> {
    // Go leaves its temporary files behind if it is killed, so keep them in our own temporary folder.
    match finish(command.env("GOTMPDIR", scratch).stdout(Stdio::null()), deadline)? {
        _ if deadline.is_interrupted() => Err(Error::Interrupted),
        (Some(true), _) => Ok(()),
        (Some(false), text) => Err(Error::Build(text)),
        (None, _) => Err(Error::of("go build", "timed out")),
    }
}

/// Returns the standard output of a command that succeeds in time.
pub(crate) fn output(command: &mut Command, deadline: Deadline<'_>) -> Option<impl Read + use<>> {
    let mut file = tempfile::tempfile().ok()?;
    finish(command.stdout(file.try_clone().ok()?), deadline).ok()?.0.filter(|ok| *ok)?;
    file.rewind().ok()?;
    Some(BufReader::new(file.take(MAX_READ)))
}

/// Returns the shell command that runs a program in an empty folder next to it, with limits on file size and memory.
/// The program's standard output is redirected to standard error, and descriptor 3 carries the harness's replies
/// instead.
pub(crate) fn confined(program: &Path, max_bytes: u64) -> String {
    let word = |path: &Path| shell_word(&path.to_string_lossy());
    let limits =
        format!("{{ ulimit -d {}; ulimit -f {LARGEST_FILE}; }} 2>/dev/null", max_bytes >> 10);
    let folder = word(program.parent().unwrap_or(program));
    // Each process works in a folder named after its process id, and first removes the folders of dead processes.
    let own = "{ for it in [0-9]*; do kill -0 \"$it\" || rm -rf \"$it\"; done; } 2>/dev/null; mkdir -p $$ && cd $$";
    // `TMPDIR` points there too, because loggers such as glog write to the temporary directory.
    format!(
        "{limits}; cd {folder} || exit; {own} && export TMPDIR=\"$PWD\" && exec {} 3>&1 1>&2",
        word(program)
    )
}

/// A child process, and the thread that reads its standard error. It has its own process group, because an exit caused
/// by Ctrl-C would look like a panic.
pub(crate) struct Running {
    pub(crate) group: ProcessGroup,
    errors: thread::JoinHandle<String>,
}

impl Running {
    pub(crate) fn start(command: &mut Command) -> Result<Running, Error> {
        let started = ProcessGroup::spawn(command.stderr(Stdio::piped()));
        let mut group = started.map_err(Error::at(command.get_program()))?;
        let errors = group.child.stderr.take().expect("it is piped");
        Ok(Running { group, errors: thread::spawn(|| stderr_excerpt(errors)) })
    }

    /// Kills the process. If it had already exited on its own, returns an excerpt of its standard error.
    pub(crate) fn errors_at_exit(mut self) -> Option<String> {
        self.group.kill()?.code()?;
        self.errors.join().ok()
    }
}

/// Runs a command until it exits or the deadline passes. Returns whether it succeeded (`None` after a timeout), and an
/// excerpt of its standard error.
pub(crate) fn finish(
    command: &mut Command,
    deadline: Deadline<'_>,
) -> Result<(Option<bool>, String), Error> {
    let Running { mut group, errors } = Running::start(command.stdin(Stdio::null()))?;
    let status = group.wait_while(|_| !deadline.is_over());
    let status = status.map_err(Error::at(command.get_program()))?;
    drop(group);
    let errors = status.and_then(|_| errors.join().ok());
    Ok((status.map(|status| status.success()), errors.unwrap_or_default()))
}

/// Reads a stream to its end. Returns the beginning of the Go runtime's crash report if there is one, and otherwise the
/// last lines.
fn stderr_excerpt(from: impl Read) -> String {
    let (mut from, mut line, mut kept, mut is_report) =
        (BufReader::new(from), Vec::new(), Vec::new(), false);
    while from
        .by_ref()
        .take(MAX_KEPT as u64)
        .read_until(b'\n', &mut line)
        .is_ok_and(|read| read > 0)
    {
        if !is_report && RUNTIME_REPORTS.iter().any(|it| line.starts_with(it.as_bytes())) {
            // A program usually prints the reason just before it calls `os.Exit`, so keep that line.
            if line.trim_ascii_end().ends_with(EXIT.as_bytes()) {
                let last =
                    kept.trim_ascii_end().rsplit(|it| *it == b'\n').next().unwrap_or_default();
                line = [line.trim_ascii_end(), b". Before it: ", last, b"\n"].concat();
            }
            (kept, is_report) = (Vec::new(), true);
        }
        if !is_report && kept.len() >= MAX_KEPT {
            kept.drain(..kept.len() - MAX_KEPT / 2);
        }
        if kept.len() < MAX_KEPT {
            kept.extend(&line);
        }
        line.clear();
    }
    String::from_utf8_lossy_owned(kept)
}
