//! The raft-core that a baseline was accepted for, as a child process.
//!
//! Its sources are those of the last commit that changed the baseline. Only raft-core is compiled, which takes
//! seconds. Nodes and inputs travel as JSON, so a new field with a default does not get in the way.

use std::cell::{Cell, RefCell};
use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};

use raft_cli::cargo::{cargo, executable, target_directory};
use raft_cli::progress::{INTERVAL, Progress};
use raft_core::{Config, Effect, HaltReason, Index, Input, Node, Paper, PersistentState};
use raft_support::process::{ProcessGroup, output};
use raft_support::watchdog::watched;
use raft_view::protocol::{Memory, Protocol};
use serde::Serialize;
use serde::de::DeserializeOwned;

const CORE: &str = "model/core/src";

pub(crate) struct BlessedCore {
    process: RefCell<(ProcessGroup, BufReader<ChildStdout>)>,
    /// Whether a call got no answer, for example because it has a message that was added later.
    has_failed: Cell<bool>,
}

impl BlessedCore {
    /// Builds and starts it. The error says why that is not possible.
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
        Ok(BlessedCore { process: RefCell::new((group, answers)), has_failed: Cell::new(false) })
    }

    /// Returns whether it has answered every call since this was last asked.
    pub(crate) fn has_answered(&self) -> bool {
        !self.has_failed.take()
    }

    fn call<T: DeserializeOwned>(&self, arguments: &impl Serialize) -> Option<T> {
        let (group, answers) = &mut *self.process.borrow_mut();
        let mut exchange = || {
            let (request, mut answer) =
                (serde_json::to_string(arguments).ok()? + "\n", String::new());
            group.child.stdin.as_mut()?.write_all(request.as_bytes()).ok()?;
            answers.read_line(&mut answer).ok()?;
            serde_json::from_str(&answer).ok()
        };
        let answer = exchange();
        self.has_failed.set(self.has_failed.get() || answer.is_none());
        answer
    }
}

/// A call without an answer does what today's raft-core does, so that the action can end.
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

/// Writes a Cargo project with the sources that belong to a baseline, and returns its folder.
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
        // It selects the versions of serde that are downloaded already.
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

/// Leaves an equal file alone, so that cargo does not compile it again.
fn write_if_new(path: &Path, text: &str) -> io::Result<()> {
    if fs::read_to_string(path).is_ok_and(|it| it == text) {
        return Ok(());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(path, text)
}
