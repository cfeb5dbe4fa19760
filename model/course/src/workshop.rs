//! The temporary folder in which a solution is built and run.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use itertools::Itertools as _;
use tempfile::TempDir;

use crate::deadline::Deadline;
use crate::error::Error;
use crate::folder::Solution;
use crate::go::{Go, confined, finish, shell};
use crate::sources::{Files, Sources};

/// The first build compiles Go's standard library as well.
const LONGEST_BUILD: Duration = Duration::from_mins(5);

const LONGEST_TEST: Duration = Duration::from_secs(20);

/// The most lines of the compiler that are shown.
const MOST_ERRORS: usize = 12;

macro_rules! embedded {
    ($folder:expr; $($name:literal)*) => { &[$(($name, include_str!(concat!($folder, $name)))),*] };
}

/// The files of the harness that a generated test contains.
pub(crate) const IN_TESTS: &[(&str, &str)] = embedded!("../go/";
    "replay.go" "cluster.go" "heal.go" "server.go" "service.go" "clock.go" "labrpc.go" "fields.go");

const REST_OF_HARNESS: &[(&str, &str)] = embedded!("../go/";
    "go.mod" "inspect.go" "locks/locks.go" "main.go" "narrator.go" "probe.go" "race.go" "search.go"
    "stacks.go" "walk.go" "wire.go");

const RAFTDRIVER: &[(&str, &str)] = embedded!(
    concat!("../", env!("REPOSITORY"), "/adapters/go/raftdriver/");
    "go.mod" "bubble.go" "calls.go" "disk.go" "driver.go" "host.go" "notation.go" "protocol.go"
    "reflect.go" "requests.go" "serve.go" "session.go" "stacks.go");

/// A folder with two copies of a solution: `instrumented` for exploring, and `plain` for tests and races.
pub(crate) struct Workshop<'w> {
    pub(crate) solution: &'w Solution,
    pub(crate) sources: Sources,
    go: &'w Go,
    folder: TempDir,
    /// The memory that a process may have.
    most_bytes: u64,
}

impl<'w> Workshop<'w> {
    pub(crate) fn new(
        go: &'w Go,
        solution: &'w Solution,
        most_bytes: u64,
    ) -> Result<Workshop<'w>, Error> {
        let folder =
            TempDir::with_prefix("raftcheck-lab-").map_err(Error::at(std::env::temp_dir()))?;
        let shop = Workshop { solution, sources: Sources::read(solution)?, go, folder, most_bytes };
        for (module, files) in
            [("harness", IN_TESTS), ("harness", REST_OF_HARNESS), ("raftdriver", RAFTDRIVER)]
        {
            files
                .iter()
                .try_for_each(|(name, text)| shop.write(&format!("{module}/{name}"), text))?;
        }
        shop.write_copy("plain", &shop.sources.files)?;
        shop.write_copy("instrumented", &shop.sources.instrumented())?;
        Ok(shop)
    }

    fn write(&self, path: &str, text: &str) -> Result<(), Error> {
        let path = self.folder.path().join(path);
        let made = path.parent().map_or(Ok(()), fs::create_dir_all);
        made.and_then(|()| fs::write(&path, text)).map_err(Error::at(&path))
    }

    /// Writes the solution's module, and around it one for the program.
    fn write_copy(&self, copy: &str, files: &Files) -> Result<(), Error> {
        files
            .iter()
            .try_for_each(|(name, text)| self.write(&format!("{copy}/course/{name}"), text))?;
        let modules =
            [("course", "."), ("harness", ".."), ("raftdriver", "..")].map(|(name, place)| {
                format!("require {name} v0.0.0\nreplace {name} => {place}/{name}\n")
            });
        self.write(
            &format!("{copy}/go.mod"),
            &format!("module program\ngo 1.25\n{}", modules.concat()),
        )?;
        self.write(&format!("{copy}/go.sum"), &files["go.sum"])?;
        let imports =
            format!("import \"harness\"\nimport raft \"course/{}\"", self.solution.name());
        let main = format!("package main\n{imports}\nfunc main() {{ harness.Main(raft.Make) }}\n");
        self.write(&format!("{copy}/main.go"), &main)
    }

    /// Builds the program that explores, and returns its command line.
    pub(crate) fn explorer(&self, deadline: Deadline<'_>) -> Result<String, Error> {
        let program = self.build("instrumented", &["build"], "explorer", deadline)?;
        Ok(confined(&program, self.most_bytes))
    }

    /// Builds the program that detects races, and returns its command line.
    pub(crate) fn race_detector(&self, deadline: Deadline<'_>) -> Result<String, Error> {
        let program = self.build("plain", &["build", "-race"], "races", deadline)?;
        // The detector reserves several times the memory of the program.
        let line = confined(&program, self.most_bytes.saturating_mul(4));
        Ok(format!("export GORACE=halt_on_error=1; {line}"))
    }

    /// Runs a test on the unchanged solution. Returns what it prints if it fails.
    pub(crate) fn test(&self, text: &str, deadline: Deadline<'_>) -> Result<Option<String>, Error> {
        let package = format!("plain/course/{}", self.solution.name());
        self.write(&format!("{package}/raftcheck_test.go"), text)?;
        let program = self.build(&package, &["test", "-c", "-vet=off"], "test", deadline)?;
        let mut command = shell(&confined(&program, self.most_bytes));
        let (passed, words) = finish(&mut command, deadline.renewed(LONGEST_TEST))?;
        Ok((passed == Some(false)).then_some(words))
    }

    fn build(
        &self,
        package: &str,
        args: &[&str],
        name: &str,
        deadline: Deadline<'_>,
    ) -> Result<PathBuf, Error> {
        let program = self.folder.path().join("run").join(name);
        let (package, output) = (self.folder.path().join(package), program.to_string_lossy());
        match self.go.build(
            &package,
            self.folder.path(),
            &[args, &["-o", &output]].concat(),
            deadline.renewed(LONGEST_BUILD),
        ) {
            Err(Error::Build(text)) => {
                Err(Error::Build(with_original_paths(&text, &self.solution.root)))
            }
            built => built.map(|()| program.clone()),
        }
    }
}

fn with_original_paths(errors: &str, root: &Path) -> String {
    let original = |line: &str| match line.strip_prefix("course/") {
        Some(rest) => format!("{}/{rest}", root.display()),
        None => line.to_owned(),
    };
    errors.lines().filter(|line| !line.starts_with('#')).take(MOST_ERRORS).map(original).join("\n")
}
