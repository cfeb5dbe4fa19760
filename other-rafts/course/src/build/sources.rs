//! The copy of a solution: its package and those that it imports, as a module with the name `course`.
//!
//! Line numbers are preserved. The course's module name differs between years, and 2020 has no module, but every copy
//! has the same layout.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;

use crate::build::go::{Go, LEAST_MINOR, output, version};
use crate::build::go_imports::GoHeader;
use crate::build::go_list::{LIST, Listed};
use crate::build::package_layout::Layout;
use crate::build::solution::{MAKE, NEW_PEER, Solution, go_files};
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;

/// The package of the course's tester since 2025. A solution needs only its `Persister`.
const TESTER: &str = "tester1";

/// The contents of source files, by path.
pub(crate) type Files = BTreeMap<String, String>;

/// The library that the course's tester uses to draw annotations.
const PORCUPINE: &str = "porcupine";

/// A lock library that detects deadlocks. Unless it is disabled, it shares timers between all servers.
pub(crate) const DEADLOCK: &str = "github.com/sasha-s/go-deadlock";

/// The copy of a solution.
pub(crate) struct Sources {
    /// The Go files of the student's and the course's packages.
    pub(crate) files: Files,
    /// The other files of those packages, such as assembly, each with the path of its original.
    pub(crate) companions: BTreeMap<String, PathBuf>,
    /// The packages of other modules. They are copied as they are.
    pub(crate) libraries: Vec<Listed>,
    /// Whether a module has to be downloaded.
    lacks_modules: bool,
    pub(crate) layout: Layout,
    /// The toolchain that builds the copy.
    pub(crate) go: Go,
    /// The name in the `package` clause.
    pub(crate) package: String,
    /// Whether the solution has the interface of CMU's lab.
    is_of_cmu: bool,
    /// Whether the solution's tester installs snapshots from `applyCh` without calling `CondInstallSnapshot`.
    pub(crate) unasked: bool,
    /// The arguments that the solution's tester passes to `Make`, if there are more than the course's four.
    arguments: Vec<String>,
}

impl Sources {
    pub(crate) fn read(
        solution: &Solution,
        go: &Go,
        deadline: Deadline<'_>,
    ) -> Result<Sources, Error> {
        let own = go_files(&solution.package)?;
        let has = |function| own.iter().any(|(_, text)| text.contains(function));
        let is_of_cmu = has(NEW_PEER) && !has(MAKE);
        let (make, rpc) = if is_of_cmu { (NEW_PEER, "rpc") } else { (MAKE, "labrpc") };
        let testers =
            own.iter().filter(|(name, text)| name == "config.go" || text.contains("rfsrv"));
        let mut testers = testers.map(|it| &it.1);
        let arguments = testers.clone().find_map(|it| arguments_of_make(it)).unwrap_or_default();
        let unasked =
            testers.any(|it| it.contains("SnapshotValid") && !it.contains("CondInstallSnapshot("));
        // Put the file with the constructor first: a file that is excluded from the build may declare a different
        // package.
        let own = own.iter().sorted_by_key(|(_, text)| !text.contains(make));
        let heads = own.map(|(_, text)| GoHeader::of(text)).collect_vec();
        let prefix = heads.iter().flat_map(GoHeader::imports).find_map(|it| it.strip_suffix(rpc));
        let layout = Layout::new(solution, prefix.unwrap_or_default());
        let mut sources = Sources {
            files: Files::new(),
            companions: BTreeMap::new(),
            libraries: Vec::new(),
            lacks_modules: false,
            go: go.chosen_in(&solution.package, &layout, deadline),
            layout,
            package: heads.first().map_or("raft", |it| it.package).to_owned(),
            is_of_cmu,
            unasked,
            arguments,
        };
        let (mut open, mut copied) =
            (vec![(solution.package.clone(), solution.name())], BTreeMap::new());
        while let Some((folder, name)) = open.pop() {
            if !copied.values().contains(&name) {
                open.extend(sources.copy(&folder, &name)?);
                copied.insert(folder.canonicalize().map_err(Error::at(&folder))?, name);
            }
        }
        if copied.values().any(|name| name == TESTER) {
            sources.files.insert(format!("{TESTER}/annotations.go"), sources.annotations());
        }
        let (import, code) = sources.glue();
        let glue =
            format!("package {}\n{import}{}", sources.package, code.replace("underTest.", ""));
        // Go runs `init` functions in file name order, so the prefix `zz_` makes this file's `init` run last.
        sources.files.insert(format!("{}/zz_raftcheck.go", solution.name()), glue);
        let mut list = sources.go.in_place(&solution.package, &sources.layout);
        let listed = output(list.args(LIST).env("GOPROXY", "off"), deadline).map(Listed::parse);
        sources.lacks_modules = listed.is_none();
        listed.into_iter().flatten().for_each(|it| sources.add(it, &copied));
        Ok(sources)
    }

    /// Returns a Go expression for the solution's `Make`. `harness` is the qualifier for the harness's names, or empty.
    pub(crate) fn make(&self, harness: &str) -> String {
        match self.arguments.iter().map(|it| format!(", {it:?}")).join("") {
            none if none.is_empty() => "underTest.Make".to_owned(),
            arguments => format!("{harness}WithArguments(underTest.Make{arguments})"),
        }
    }

    /// Returns the import and the glue code that adapt the solution to the harness.
    fn glue(&self) -> (String, String) {
        let code = if self.is_of_cmu { include_str!("../../go/new_peer.go.txt") } else { "" };
        if !self.files.values().any(|text| GoHeader::of(text).imports().contains(&DEADLOCK)) {
            return (String::new(), code.to_owned());
        }
        let init = "\nfunc init() { goDeadlock.Opts.Disable = true }\n";
        (format!("import goDeadlock {DEADLOCK:?}\n"), format!("{code}{init}"))
    }

    /// Adds the glue code to a generated test, so that it also runs in the student's own folder.
    pub(crate) fn with_glue(&self, test: &str) -> String {
        let (import, code) = self.glue();
        let test = test.replacen("\nimport (", &format!("\n{import}import ("), 1) + &code;
        if self.is_of_cmu { test.replace("underTest.Make", "Make") } else { test }
    }

    /// Copies a package, and returns the folders and names of the course's packages that it imports.
    fn copy(&mut self, folder: &Path, package: &str) -> Result<Vec<(PathBuf, String)>, Error> {
        let mut imported = Vec::new();
        for (name, text) in go_files(folder)? {
            let is_tester = match name.as_str() {
                name if package == TESTER => name != "persister.go",
                "test.go" | "server.go" | "proxy.go" => text.contains("rfsrv"),
                _ => false,
            };
            if is_tester {
                continue;
            }
            let text = GoHeader::of(&text).with_imports(|path| {
                let found =
                    self.layout.resolve(folder, path).filter(|_| !self.go.is_standard(path))?;
                let name = self.layout.name(&found)?;
                let name = if self.is_of_cmu && name == "rpc" { "labrpc".to_owned() } else { name };
                imported.push((found, name.clone()));
                Some(format!("course/{name}"))
            });
            self.files.insert(format!("{package}/{name}"), text);
        }
        Ok(imported)
    }

    /// Adds a package from `go list` to the copy: as a library, or only its non-Go files if it is already copied.
    fn add(&mut self, listed: Listed, copied: &BTreeMap<PathBuf, String>) {
        let Ok(folder) = listed.dir.canonicalize() else {
            self.lacks_modules |= !listed.import().contains(PORCUPINE);
            return;
        };
        if let Some(package) = copied.get(&folder) {
            let others =
                listed.files().filter(|it| Path::new(it).extension() != Some("go".as_ref()));
            self.companions.extend(others.map(|it| (format!("{package}/{it}"), folder.join(it))));
        } else if Some(listed.module()) != self.layout.directive("module") {
            self.libraries.push(listed);
        }
    }

    /// Returns the `replace` directives for `go.mod` that point to the copied libraries in `folder`.
    pub(crate) fn replacements(&self, folder: &str) -> String {
        let modules: BTreeSet<&str> = self.libraries.iter().map(Listed::module).collect();
        modules.iter().map(|name| format!("replace {name} => {folder}/{name}\n")).join("")
    }

    /// Returns the beginning of `go.mod`, with the modules that the solution requires.
    pub(crate) fn go_mod(&self) -> String {
        let minor = language(self.layout.directive("go").unwrap_or_default(), self.go.version.0);
        let mut module = format!("module course\n\ngo 1.{minor}\n");
        let is_needed =
            |it: &&str| self.lacks_modules && !it.contains(PORCUPINE) && !it.contains("=>");
        for line in self.layout.go_mod.lines().filter(is_needed) {
            let words = line.split_whitespace().skip_while(|word| *word == "require");
            if let Some((name, version)) = words.take(2).collect_tuple()
                && name.contains('.')
                && version.starts_with('v')
            {
                let _ = writeln!(module, "require {name} {version}");
            }
        }
        module
    }

    /// Returns a Go file with an empty stub for each of the tester's annotation and print functions that the solution
    /// calls.
    fn annotations(&self) -> String {
        let mut file = include_str!("../../go/annotations.go.txt").to_owned();
        let uses = self.files.values().flat_map(|text| text.split("tester.").skip(1));
        for name in uses.filter_map(|rest| Some(rest.split_once('(')?.0)).sorted().dedup() {
            let only_shows = ["Annotat", "Print"].iter().any(|it| name.contains(it));
            if only_shows && name.chars().all(char::is_alphanumeric) && !name.starts_with("Get") {
                let first = if name.ends_with("Printf") { "string, " } else { "" };
                let _ = writeln!(file, "func {name}({first}...any) {{}}");
            }
        }
        file
    }

    /// Returns whether the student's files import `time`, or a library might. The skeleton of 2021 does not, and has a
    /// busy loop, so a solution without timers is not probed.
    pub(crate) fn has_timers(&self) -> bool {
        let is_own = |path: &str| !path.ends_with("/config.go") && !path.starts_with("labrpc/");
        let own = self.files.iter().filter(|(path, _)| is_own(path));
        !self.libraries.iter().all(|it| it.import().contains(PORCUPINE))
            || own.flat_map(|(_, text)| GoHeader::of(text).imports()).any(|it| it == "time")
    }
}

/// Returns the arguments of a tester's call of `Make`, if there are more than four.
fn arguments_of_make(tester: &str) -> Option<Vec<String>> {
    let mut code = tester.lines().filter_map(|it| it.split("//").next());
    let call = code.find_map(|it| it.split_once("= Make(")?.1.rsplit_once(')'))?.0;
    let arguments = call.split(',').map(|it| it.trim().to_owned()).collect_vec();
    (arguments.len() > 4 && call.is_ascii()).then_some(arguments)
}

/// Returns the minor Go version that the copy of a module declares, limited to the toolchain's version.
pub(crate) fn language(wanted: &str, toolchain: u32) -> u32 {
    match version(wanted) {
        Some((minor @ 22.., _)) => minor.clamp(LEAST_MINOR, toolchain),
        // Go 1.22 gave each loop iteration its own variables. An older module must keep the old semantics.
        _ => 21,
    }
}

#[cfg(test)]
mod tests {
    use super::language;

    #[test]
    fn a_copy_keeps_the_language_of_its_module() {
        let wanted = ["", "1.15", "1.21.3", "1.22", "1.28", "1.28rc1", "1.29.1"];
        assert_eq!(wanted.map(|it| language(it, 28)), [21, 21, 21, 27, 28, 28, 28]);
    }
}
