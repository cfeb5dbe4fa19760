//! How Go finds the packages of a solution: in a module, by relative imports (the labs of 2020), or in a GOPATH
//! (earlier years).

use std::fs;
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use raft_cli::options::shell_word;

use crate::build::solution::Solution;

/// The module or GOPATH that contains a solution.
pub(crate) struct Layout {
    root: PathBuf,
    /// The prefix of `labrpc` in the solution's imports: `6.5840/`, `../`, or empty.
    pub(crate) prefix: String,
    /// The folder with `go.mod`.
    module: Option<PathBuf>,
    /// The text of `go.mod`, or an empty string if there is no such file.
    pub(crate) go_mod: String,
    pub(crate) go_sum: String,
}

impl Layout {
    pub(crate) fn new(solution: &Solution, prefix: &str) -> Layout {
        let module = solution.package.ancestors().take(4).find(|it| it.join("go.mod").is_file());
        let read =
            |name| module.and_then(|it| fs::read_to_string(it.join(name)).ok()).unwrap_or_default();
        Layout {
            root: solution.root.clone(),
            prefix: prefix.to_owned(),
            module: module.map(Path::to_owned),
            go_mod: read("go.mod"),
            go_sum: read("go.sum"),
        }
    }

    /// Returns the value of a directive in `go.mod`, such as `module` or `go`.
    pub(crate) fn directive(&self, name: &str) -> Option<&str> {
        self.go_mod.lines().find_map(|line| {
            let mut words = line.split_whitespace();
            (words.next()? == name).then_some(words.next()?.trim_matches('"'))
        })
    }

    /// Resolves an import in `package` to a folder, if it refers to one of the student's or the course's packages.
    pub(crate) fn resolve(&self, package: &Path, import: &str) -> Option<PathBuf> {
        let in_module = || {
            let rest = import.strip_prefix(self.directive("module")?)?.strip_prefix('/')?;
            Some(self.module.as_ref()?.join(rest))
        };
        let path = if import.starts_with('.') {
            package.join(import)
        } else {
            import.strip_prefix(&self.prefix).map(|it| self.root.join(it)).or_else(in_module)?
        };
        // Normalize the path without resolving symbolic links, because a class may link to one shared labrpc.
        let mut folder = PathBuf::new();
        for part in path.components() {
            match part {
                Component::ParentDir => _ = folder.pop(),
                part => folder.push(part),
            }
        }
        folder.is_dir().then_some(folder)
    }

    /// Returns the relative path that a folder gets in the temporary copy.
    pub(crate) fn name(&self, folder: &Path) -> Option<String> {
        let tops = [Some(&*self.root), self.module.as_deref(), self.root.parent()];
        let name = tops.into_iter().find_map(|top| folder.strip_prefix(top?).ok())?;
        Some(name.to_str()?.to_owned()).filter(|it| !it.is_empty())
    }

    fn is_module(&self) -> bool {
        self.module.is_some() && !self.prefix.starts_with('.')
    }

    /// Returns the folder that must be added to the GOPATH, if the solution needs one.
    fn gopath(&self) -> Option<&Path> {
        let is_needed = !self.is_module() && !self.prefix.starts_with('.');
        self.root.ancestors().find(|it| is_needed && it.ends_with("src"))?.parent()
    }

    /// Sets the environment that a `go` command needs for this solution. `gopath` is the toolchain's current GOPATH.
    pub(crate) fn configure(&self, command: &mut Command, gopath: &str) {
        command.env("GO111MODULE", if self.is_module() { "on" } else { "off" });
        if let Some(own) = self.gopath() {
            command.env("GOPATH", format!("{}:{gopath}", own.display()));
        }
    }

    /// Returns the shell command that runs a generated test.
    pub(crate) fn test_command(&self) -> String {
        let modules = if self.is_module() { "" } else { "GO111MODULE=off " };
        let gopath = self.gopath().map(|it| shell_word(&it.to_string_lossy()));
        let gopath = gopath.map(|it| format!("GOPATH={it}:\"$(go env GOPATH)\" "));
        format!("{modules}{}go test -run TestRaftcheck", gopath.unwrap_or_default())
    }
}
