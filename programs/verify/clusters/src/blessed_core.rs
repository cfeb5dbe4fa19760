//! Builds the version of raft-core that produced the baseline (the last accepted model-checking results), and runs it
//! as a child process, so that a report can show the same transition before and after a change.
//!
//! The sources come from the last git commit that changed the baseline file. Only raft-core is compiled, which takes
//! seconds. Nodes and inputs are exchanged as JSON, so the two versions stay compatible when a field with a default
//! value is added.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use raft_cli::cargo::{cargo, executable, target_directory};
use raft_cli::progress::{INTERVAL, Progress};
use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState};
use raft_support::process::{ProcessGroup, output};
use raft_support::watchdog::watched;
use raft_view::protocol::{Memory, Protocol};
use serde::Serialize;
use serde::de::DeserializeOwned;

const CORE: &str = "model/core/src";

/// The child process that runs the baseline's version of raft-core.
pub(crate) struct BlessedCore {
    process: Mutex<(ProcessGroup, BufReader<ChildStdout>)>,
    /// Whether a call to the child process has failed, for example because its input contains a message type that the
    /// old version does not know.
    has_failed: AtomicBool,
}

impl BlessedCore {
    /// Compiles the version of raft-core that produced the baseline, and starts the child process. The error is an
    /// explanation for the user.
    pub(crate) fn start(baseline: &Path) -> Result<BlessedCore, String> {
        let project = write_project(baseline)?;
        let mut build = cargo();
        build.args(["build", "--quiet", "--offline", "--target-dir", "."]).current_dir(&project);
        let mut progress = Progress::new();
        let look = || progress.show("compiling raft-core as it was accepted", None);
        let compiled = watched(INTERVAL, look, || executable(&mut build, "blessed-core"));
        progress.clear();
        let failed = |_| format!("`cargo build` fails in {}", project.display());
        let mut program = Command::new(compiled.map_err(failed)?);
        let mut group = ProcessGroup::spawn(program.stdin(Stdio::piped()).stdout(Stdio::piped()))
            .map_err(|error| {
            format!("cannot start the program in {}: {error}", project.display())
        })?;
        let answers = BufReader::new(group.child.stdout.take().expect("it is piped"));
        Ok(BlessedCore { process: Mutex::new((group, answers)), has_failed: false.into() })
    }

    /// Returns whether the child process has answered every call since the previous call of this method, and clears the
    /// record of failed calls.
    pub(crate) fn has_answered(&self) -> bool {
        !self.has_failed.swap(false, Relaxed)
    }

    fn call<T: DeserializeOwned>(&self, arguments: &impl Serialize) -> Option<T> {
        let (group, answers) = &mut *self.process.lock().ok()?;
        let mut exchange = || {
            let (request, mut answer) =
                (serde_json::to_string(arguments).ok()? + "\n", String::new());
            group.child.stdin.as_mut()?.write_all(request.as_bytes()).ok()?;
            answers.read_line(&mut answer).ok()?;
            serde_json::from_str(&answer).ok()
        };
        let answer = exchange();
        self.has_failed.fetch_or(answer.is_none(), Relaxed);
        answer
    }
}

/// If the child process does not answer, the call falls back to the current raft-core, so that the action in progress
/// can complete. `has_answered` tells the caller that this happened.
impl Protocol for BlessedCore {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        match self.call::<(Node, Vec<Effect>)>(&(&*node, &input)) {
            Some((after, new)) => {
                *node = after;
                effects.extend(new);
            }
            None => Paper.step(node, memory, input, effects),
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        self.call(&(&config, &disk, applied))
            .unwrap_or_else(|| Paper.restart(config, disk, applied))
    }
}

/// Writes a Cargo project with raft-core's sources from the last commit that changed `baseline`, and returns its
/// directory.
fn write_project(baseline: &Path) -> Result<PathBuf, String> {
    let unknown = || format!("git has no commit with both {} and raft-core", baseline.display());
    let git = |folder: &Path, arguments: &[&str]| {
        output(Command::new("git").arg("-C").arg(folder).args(arguments)).map_err(|_| unknown())
    };
    let file = fs::canonicalize(baseline).map_err(|_| unknown())?;
    let root = git(file.parent().ok_or_else(unknown)?, &["rev-parse", "--show-toplevel"])?;
    let root = Path::new(root.trim_end());
    let commit = git(root, &["log", "-1", "--format=%H", "--", &file.to_string_lossy()])?;
    let commit = Some(commit.trim()).filter(|it| !it.is_empty()).ok_or_else(unknown)?;
    let show = |path: &str| git(root, &["show", &format!("{commit}:{path}")]);
    let mut files = vec![
        ("Cargo.toml".to_owned(), include_str!("blessed_core/Cargo.toml.in").to_owned()),
        ("main.rs".to_owned(), include_str!("blessed_core/main.rs.in").to_owned()),
        // Reusing the lock file selects dependency versions that are already downloaded, so the build works offline.
        (
            "Cargo.lock".to_owned(),
            fs::read_to_string(root.join("Cargo.lock")).map_err(|_| unknown())?,
        ),
    ];
    let names = git(root, &["ls-tree", "-r", "--name-only", &format!("{commit}:{CORE}")])?;
    for name in names.lines().filter(|it| Path::new(it).extension().is_some_and(|it| it == "rs")) {
        files.push((format!("core/{name}"), show(&format!("{CORE}/{name}"))?));
    }
    let target = target_directory(root).unwrap_or_else(|| root.join("target"));
    let project = target.join("blessed-core");
    let written = files.iter().try_for_each(|(name, text)| write_if_new(&project.join(name), text));
    written.map_err(|error| format!("cannot write to {}: {error}", project.display()))?;
    Ok(project)
}

/// Writes a file only if its contents would change, so that cargo does not recompile needlessly.
fn write_if_new(path: &Path, text: &str) -> io::Result<()> {
    if fs::read_to_string(path).is_ok_and(|it| it == text) {
        return Ok(());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(path, text)
}
