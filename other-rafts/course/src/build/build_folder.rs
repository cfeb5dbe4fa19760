//! The temporary folder in which a solution is built and run.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use itertools::Itertools as _;
use raft_support::process::shell;
use tempfile::TempDir;

use crate::build::embedded::{IN_TESTS, RAFTDRIVER, REST_OF_HARNESS};
use crate::build::go::{Go, build, confined, finish, version};
use crate::build::instrument::instrumented;
use crate::build::notes::with_notes;
use crate::build::solution::Solution;
use crate::build::sources::{Files, Sources, language};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;

/// The time limit for a build. It is generous because the first build also compiles Go's standard library.
pub(crate) const LONGEST_BUILD: Duration = Duration::from_mins(5);

const LONGEST_TEST: Duration = Duration::from_secs(20);

/// The maximum number of lines of compiler errors that are shown.
const MAX_ERRORS: usize = 12;

const OWN_LOCKS: &str = "The solution does not build with raftcheck's instrumented locks, so it was checked with Go's \
    own. Virtual time stops while a goroutine waits for such a lock, so a deadlock makes a stage INCOMPLETE.";

/// The result of building the explorer, which is the instrumented solution linked with the harness.
pub(crate) enum Built {
    /// The explorer's command line, and an optional note for the report.
    Program(String, Option<&'static str>),
    /// The reason why the explorer does not build, although the solution itself does.
    Nothing(String),
}

/// A folder with two copies of a solution: `instrumented` for the searches, and `plain` for generated tests and the
/// race detector.
pub(crate) struct BuildFolder<'w> {
    pub(crate) solution: &'w Solution,
    pub(crate) sources: Sources,
    folder: TempDir,
    /// The memory limit of each process.
    max_bytes: u64,
    /// The Go source of the explorer's imports and `main` function.
    main: String,
}

impl<'w> BuildFolder<'w> {
    /// Creates the folder for a solution of the Raft lab.
    pub(crate) fn new(
        go: &Go,
        solution: &'w Solution,
        max_bytes: u64,
        deadline: Deadline<'_>,
    ) -> Result<BuildFolder<'w>, Error> {
        let sources = Sources::read(solution, go, deadline.renewed(LONGEST_BUILD))?;
        let imports =
            format!("import \"harness\"\nimport underTest \"course/{}\"", solution.name());
        let main =
            format!("{imports}\nfunc main() {{ harness.Main({}) }}\n", sources.make("harness."));
        BuildFolder::of(solution, sources, main, max_bytes)
    }

    /// Creates the folder for any package. `main` is the source of `main.go` after its `package main` line.
    pub(crate) fn of(
        solution: &'w Solution,
        sources: Sources,
        main: String,
        max_bytes: u64,
    ) -> Result<BuildFolder<'w>, Error> {
        let folder =
            TempDir::with_prefix("raftcheck-lab-").map_err(Error::at(std::env::temp_dir()))?;
        let folder = BuildFolder { solution, sources, folder, max_bytes, main };
        for (module, files) in
            [("harness", IN_TESTS), ("harness", REST_OF_HARNESS), ("raftdriver", RAFTDRIVER)]
        {
            for (name, text) in files {
                folder.write(&format!("{module}/{name}"), text)?;
            }
        }
        folder.write_copy("plain", &folder.sources.files)?;
        folder.write_libraries()?;
        Ok(folder)
    }

    /// Creates the parent directories of a file, and calls `fill` to write the file.
    fn make(
        &self,
        path: &str,
        fill: impl FnOnce(&Path) -> std::io::Result<()>,
    ) -> Result<(), Error> {
        let path = self.folder.path().join(path);
        let made = path.parent().map_or(Ok(()), fs::create_dir_all);
        made.and_then(|()| fill(&path)).map_err(Error::at(&path))
    }

    pub(crate) fn write(&self, path: &str, text: &str) -> Result<(), Error> {
        self.make(path, |path| fs::write(path, text))
    }

    /// Copies a file's contents but not its permissions, because files in Go's module cache are read-only.
    fn copy(&self, path: &str, original: &Path) -> Result<(), Error> {
        let mut original = fs::File::open(original).map_err(Error::at(original))?;
        self.make(path, |path| std::io::copy(&mut original, &mut fs::File::create(path)?).map(drop))
    }

    fn write_libraries(&self) -> Result<(), Error> {
        for library in &self.sources.libraries {
            for name in library.files() {
                let path = format!("libraries/{}/{name}", library.import());
                self.copy(&path, &library.dir.join(name))?;
            }
            let module = library.module();
            let minor = language(library.go_version(), self.sources.go.version.0);
            let go_mod = format!("module {module}\ngo 1.{minor}\n");
            self.write(&format!("libraries/{module}/go.mod"), &go_mod)?;
        }
        Ok(())
    }

    /// Writes the solution's Go module, and an enclosing module for the main program.
    fn write_copy(&self, copy: &str, files: &Files) -> Result<(), Error> {
        let sources = &self.sources;
        for (name, text) in files {
            self.write(&format!("{copy}/course/{name}"), text)?;
        }
        for (name, original) in &sources.companions {
            self.copy(&format!("{copy}/course/{name}"), original)?;
        }
        let modules =
            [("course", "."), ("harness", ".."), ("raftdriver", "..")].map(|(name, place)| {
                format!("require {name} v0.0.0\nreplace {name} => {place}/{name}\n")
            });
        let program =
            format!("module program\ngo 1.{}\n{}", sources.go.version.0, modules.concat());
        for (folder, go_mod, up) in [("", program, ".."), ("/course", sources.go_mod(), "../..")] {
            let libraries = sources.replacements(&format!("{up}/libraries"));
            self.write(&format!("{copy}{folder}/go.mod"), &(go_mod + &libraries))?;
            self.write(&format!("{copy}{folder}/go.sum"), &sources.layout.go_sum)?;
        }
        self.write(&format!("{copy}/main.go"), &format!("package main\n{}", self.main))
    }

    /// Builds the explorer. Returns [`Error::Build`] only if the unchanged solution does not build either.
    pub(crate) fn explorer(&self, deadline: Deadline<'_>) -> Result<Built, Error> {
        self.explorer_of(&self.sources.files, deadline)
    }

    /// Builds the explorer from a modified set of the solution's files. If the fully instrumented copy does not build,
    /// it retries with less instrumentation.
    pub(crate) fn explorer_of(
        &self,
        files: &Files,
        deadline: Deadline<'_>,
    ) -> Result<Built, Error> {
        let mut errors = String::new();
        let is_given = |path: &str| path.starts_with("labrpc/") || path.starts_with("labgob/");
        let note = |(path, text): (&String, &String)| {
            (path.clone(), if is_given(path) { text.clone() } else { with_notes(text) })
        };
        let noted = files.iter().map(note).collect();
        for (files, note) in [(&noted, None), (files, None), (files, Some(OWN_LOCKS))] {
            self.write_copy("instrumented", &instrumented(files, note.is_none()))?;
            match self.build("instrumented", &["build"], "explorer", deadline) {
                Err(Error::Build(text)) => errors = text,
                built => return Ok(Built::Program(confined(&built?, self.max_bytes), note)),
            }
        }
        let Sources { go, layout, .. } = &self.sources;
        if let Some(wanted) = layout.directive("go").filter(|it| version(it) > Some(go.version)) {
            let (minor, patch) = go.version;
            errors = format!(
                "go.mod requires Go {wanted}, but 1.{minor}.{patch} is installed\n{errors}"
            );
        }
        let mut own = go.in_place(&self.solution.package, layout);
        own.args(["build", "-o", "/dev/null"]);
        match build(&mut own, self.folder.path(), deadline.renewed(LONGEST_BUILD)) {
            Ok(()) => Ok(Built::Nothing(format!(
                "The solution builds, but raftcheck's instrumented copy does not:\n{errors}"
            ))),
            Err(Error::Build(_)) => Err(Error::Build(errors)),
            Err(error) => Err(error),
        }
    }

    /// Builds the solution with Go's race detector, and returns the command line that runs it.
    pub(crate) fn race_detector(&self, deadline: Deadline<'_>) -> Result<String, Error> {
        let program = match self.build("plain", &["build", "-race"], "races", deadline) {
            Err(Error::Build(text)) => Err(Error::of("go build -race", text)),
            built => built,
        }?;
        // The race detector reserves several times as much memory as the program itself.
        let line = confined(&program, self.max_bytes.saturating_mul(4));
        Ok(format!("export GORACE=halt_on_error=1; {line}"))
    }

    /// Builds and runs a test on the unchanged solution. Returns the test's standard error if it fails.
    pub(crate) fn test(&self, text: &str, deadline: Deadline<'_>) -> Result<Option<String>, Error> {
        self.run_test(&self.build_test(text, deadline)?, deadline.renewed(LONGEST_TEST))
    }

    /// Builds a test with the unchanged solution, and returns the path of the executable.
    pub(crate) fn build_test(&self, text: &str, deadline: Deadline<'_>) -> Result<PathBuf, Error> {
        let package = format!("plain/course/{}", self.solution.name());
        self.write(&format!("{package}/raftcheck_test.go"), text)?;
        self.build(&package, &["test", "-c", "-vet=off"], "test", deadline)
    }

    /// Runs a test executable. Returns its standard error if it fails before the deadline.
    pub(crate) fn run_test(
        &self,
        program: &Path,
        deadline: Deadline<'_>,
    ) -> Result<Option<String>, Error> {
        let mut command = shell(&confined(program, self.max_bytes));
        let (passed, errors) = finish(command.stdout(Stdio::null()), deadline)?;
        Ok((passed == Some(false)).then_some(errors))
    }

    fn build(
        &self,
        package: &str,
        args: &[&str],
        name: &str,
        deadline: Deadline<'_>,
    ) -> Result<PathBuf, Error> {
        let program = self.folder.path().join("run").join(name);
        let mut command = self.sources.go.in_copy(&self.folder.path().join(package));
        command.args(args).arg("-o").arg(&program);
        match build(&mut command, self.folder.path(), deadline.renewed(LONGEST_BUILD)) {
            Err(Error::Build(text)) => {
                Err(Error::Build(with_original_paths(&text, &self.solution.root)))
            }
            built => built.map(|()| program),
        }
    }
}

fn with_original_paths(errors: &str, root: &Path) -> String {
    let original = |line: &str| match line.strip_prefix("course/") {
        Some(rest) => format!("{}/{rest}", root.display()),
        None => line.to_owned(),
    };
    errors.lines().filter(|line| !line.starts_with('#')).take(MAX_ERRORS).map(original).join("\n")
}
