//! Builds the driver in `go/tinykv` with a solution, and runs it.
//!
//! Go builds in the solution's own module with an overlay, which substitutes instrumented files for the package's own
//! and adds the driver's packages. So unchanged files are not copied, and nothing is written into the solution's
//! folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use itertools::Itertools as _;
use raft_cli::options::shell_word;
use raft_driver::Pipe;
use raft_support::process::shell;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tempfile::TempDir;

use crate::build::embedded::{RAFTDRIVER, embedded};
use crate::build::go::{Go, build, confined, finish, output};
use crate::build::go_imports::GoHeader;
use crate::build::notes::with_notes;
use crate::build::solution::go_files;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;

/// The Go files that simulate raftstore. They are also copied into every generated test.
pub(super) const HOST: &[(&str, &str)] = embedded!("../../go/tinykv/"; "peer.go" "storage.go");

const REST_OF_DRIVER: &[(&str, &str)] = embedded!("../../go/tinykv/";
    "main.go" "probe.go" "trace.go" "view.go" "notes/notes.go" "rand/rand.go");

/// The module that the embedded files import.
const USUAL_MODULE: &str = "github.com/pingcap-incubator/tinykv";

/// The driver's folder within the module. It exists only in the overlay.
const OWN: &str = "raftcheck_driver";

/// The time limit for a build. It is generous because the first build fetches modules and compiles Go's standard
/// library.
const LONGEST_BUILD: Duration = Duration::from_mins(5);

const LONGEST_RUN: Duration = Duration::from_secs(20);

/// The maximum number of lines of compiler errors that are shown.
const MAX_ERRORS: usize = 12;

/// The configuration of a driver process; see `setup` in `main.go`.
#[derive(Clone, Debug, Default, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Setup {
    pub(super) probe: bool,
    pub(super) snapshots: bool,
    pub(super) transfers: bool,
    pub(super) members: bool,
    pub(super) founders: u64,
    pub(super) lagging: bool,
    pub(super) eager: bool,
    pub(super) hasty: bool,
    pub(super) search: bool,
    pub(super) ignored: Vec<String>,
    pub(super) trace: bool,
}

/// The features that a solution implements; see `probe.go`.
#[derive(Debug, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Written {
    pub(super) unfit: String,
    pub(super) node: bool,
    pub(super) snapshots: bool,
    pub(super) transfers: bool,
    pub(super) members: bool,
    pub(super) ignores_applied: bool,
}

/// A solution, and the folder in which it is built and run.
pub(super) struct Program<'p> {
    go: &'p Go,
    package: &'p Path,
    /// The names and texts of the package's files.
    pub(super) files: Vec<(String, String)>,
    /// The folder with `go.mod`.
    root: PathBuf,
    module: String,
    folder: TempDir,
    max_bytes: u64,
}

impl<'p> Program<'p> {
    pub(super) fn new(go: &'p Go, package: &'p Path, max_bytes: u64) -> Result<Self, Error> {
        let lacks = |what| Error::Build(format!("{}: {what}", package.display()));
        let root = package.ancestors().find(|it| it.join("go.mod").is_file());
        let root =
            root.ok_or_else(|| lacks("cannot find TinyKV's go.mod in any parent directory"))?;
        let go_mod = fs::read_to_string(root.join("go.mod")).map_err(Error::at(root))?;
        let name = |line: &str| {
            let name = line.trim().strip_prefix("module")?.split_whitespace().next()?;
            Some(name.trim_matches('"').to_owned())
        };
        let module =
            go_mod.lines().find_map(name).ok_or_else(|| lacks("go.mod has no module directive"))?;
        let folder =
            TempDir::with_prefix("raftcheck-lab-").map_err(Error::at(std::env::temp_dir()))?;
        let (files, root) = (go_files(package)?, root.to_owned());
        let program = Program { go, package, files, root, module, folder, max_bytes };
        program.write("go.mod", go_mod.as_bytes())?;
        program.write("go.sum", &fs::read(program.root.join("go.sum")).unwrap_or_default())?;
        Ok(program)
    }

    fn write(&self, name: &str, content: &[u8]) -> Result<PathBuf, Error> {
        let path = self.folder.path().join(name);
        fs::write(&path, content).map_err(Error::at(&path))?;
        Ok(path)
    }

    fn import(&self) -> String {
        let below = self.package.strip_prefix(&self.root).unwrap_or(self.package);
        format!("{}/{}", self.module, below.display()).trim_end_matches('/').to_owned()
    }

    /// Returns an embedded file with its imports rewritten for the solution's module.
    pub(super) fn fitted(&self, text: &str) -> String {
        let messages = || {
            let mut imports = self.files.iter().flat_map(|(_, text)| GoHeader::of(text).imports());
            imports.find(|it| it.ends_with("/eraftpb")).map(str::to_owned)
        };
        GoHeader::of(text).with_imports(|path| match path.strip_prefix(USUAL_MODULE) {
            Some("/raft") => Some(self.import()),
            Some(_) => messages(),
            None => ["raftdriver", "tinykvdriver/notes"]
                .contains(&path)
                .then(|| format!("{}/{OWN}/{}", self.module, path.replace("tinykvdriver/", ""))),
        })
    }

    /// Returns the instrumented version of a file of the solution. Line numbers are preserved.
    fn instrumented(&self, text: &str) -> String {
        let own = |name| format!("{}/{OWN}/{name}", self.module);
        let noted = with_notes(text);
        let has_notes = noted != text;
        let line = |line: &str| {
            let is_head = has_notes && line.starts_with("func ") && line.trim_end().ends_with('{');
            // Unlike an exit, a panic has a stack trace, and the process survives it.
            line.replace("log.Fatal", "log.Panic")
                + if is_head { "raftcheck.Note(\"\")" } else { "" }
        };
        let imports = |path: &str| match path {
            "math/rand" => Some(own("rand")),
            "harness/locks" => Some(own("notes")),
            _ => None,
        };
        GoHeader::of(&noted.lines().map(line).join("\n")).with_imports(imports)
    }

    /// Builds the driver. Returns the compiler's errors if that fails although the solution itself builds.
    pub(super) fn build(&self, deadline: Deadline<'_>) -> Result<Option<String>, Error> {
        let own = self.root.join(OWN);
        let driver =
            HOST.iter().chain(REST_OF_DRIVER).map(|it| (own.join(it.0), self.fitted(it.1)));
        let library = RAFTDRIVER.iter().filter(|(name, _)| *name != "go.mod");
        let library = library.map(|it| (own.join("raftdriver").join(it.0), it.1.to_owned()));
        let solution = self.files.iter();
        let solution = solution.map(|it| (self.package.join(&it.0), self.instrumented(&it.1)));
        let overlay = driver.chain(library).chain(solution).collect();
        let target = format!("{}/{OWN}", self.module);
        match self.compile(&["build"], &target, overlay, "driver", deadline) {
            Err(Error::Build(errors)) => {
                self.compile(&["build"], &self.import(), Vec::new(), "plain", deadline)?;
                Ok(Some(errors))
            }
            built => built.map(|()| None),
        }
    }

    fn compile(
        &self,
        verb: &[&str],
        target: &str,
        overlay: Vec<(PathBuf, String)>,
        name: &str,
        deadline: Deadline<'_>,
    ) -> Result<(), Error> {
        let mut replaced = BTreeMap::new();
        for (number, (path, text)) in overlay.into_iter().enumerate() {
            let file = self.write(&format!("{name}-{number}.go"), text.as_bytes())?;
            replaced.insert(path.display().to_string(), file.display().to_string());
        }
        let overlay = json!({"Replace": replaced}).to_string();
        let mut command = self.go.in_copy(&self.root);
        command.args(verb).arg("-overlay").arg(self.write("overlay.json", overlay.as_bytes())?);
        if self.root.join("vendor/modules.txt").is_file() {
            command.arg("-mod=vendor");
        } else {
            command.arg("-modfile").arg(self.folder.path().join("go.mod"));
        }
        command.arg("-o").arg(self.executable(name)).arg(target);
        build(&mut command, self.folder.path(), deadline.renewed(LONGEST_BUILD)).map_err(|error| {
            let Error::Build(text) = error else { return error };
            let is_error = |it: &&str| !it.starts_with('#') && !it.starts_with("go: downloading");
            Error::Build(text.lines().filter(is_error).take(MAX_ERRORS).join("\n"))
        })
    }

    fn executable(&self, name: &str) -> PathBuf {
        self.folder.path().join("run").join(name)
    }

    fn command(&self, setup: &Setup) -> String {
        let setup = shell_word(&json!(setup).to_string());
        let line = confined(&self.executable("driver"), self.max_bytes);
        format!("export LOG_LEVEL=fatal RAFTCHECK_TINYKV={setup}; {line}")
    }

    pub(super) fn driver(&self, setup: &Setup) -> Pipe {
        Pipe::new(&self.command(setup))
    }

    /// Returns the implemented features, or `None` if the solution hangs or exits.
    pub(super) fn probe(&self, deadline: Deadline<'_>) -> Option<Written> {
        let mut command = shell(&self.command(&Setup { probe: true, ..Setup::default() }));
        serde_json::from_reader(output(&mut command, deadline.renewed(LONGEST_RUN))?).ok()
    }

    /// Returns whether a test fails on the unchanged solution.
    pub(super) fn fails(&self, test: &str, deadline: Deadline<'_>) -> Result<bool, Error> {
        let overlay = vec![(self.root.join(OWN).join("raftcheck_test.go"), test.to_owned())];
        let target = format!("{}/{OWN}", self.module);
        match self.compile(&["test", "-c", "-vet=off"], &target, overlay, "test", deadline) {
            Err(Error::Build(_)) => return Ok(false),
            built => built?,
        }
        let mut command = shell(&confined(&self.executable("test"), self.max_bytes));
        let (passed, _) = finish(command.stdout(Stdio::null()), deadline.renewed(LONGEST_RUN))?;
        Ok(passed != Some(true) && !deadline.is_interrupted())
    }
}
