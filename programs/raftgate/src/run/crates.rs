//! The files that a crate is made of, by Cargo's graph of the workspace.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Component, Path, PathBuf};

use raft_cli::cargo::cargo;
use raft_support::process::output;
use serde::Deserialize;

use super::content_key::files_at;

/// The folders of a crate that only its tests use.
const OF_TESTS: [&str; 3] = ["tests", "examples", "benches"];

/// The crates of a workspace, by the names of their packages.
pub(crate) struct Crates {
    root: PathBuf,
    packages: BTreeMap<String, Package>,
    /// The paths that each source names. The tests of many crates are built from the same sources.
    named: RefCell<BTreeMap<PathBuf, Vec<PathBuf>>>,
}

/// What `cargo metadata` prints, as far as it is needed.
#[derive(Deserialize)]
struct Metadata {
    workspace_root: PathBuf,
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    kind: Option<String>,
    /// None for a library from a registry.
    path: Option<PathBuf>,
}

impl Crates {
    /// Asks Cargo. Returns none if it cannot tell.
    pub(crate) fn of_workspace(root: &Path) -> Option<Crates> {
        let arguments = ["metadata", "--no-deps", "--format-version=1"];
        let text = output(cargo().args(arguments).current_dir(root)).ok()?;
        let Metadata { workspace_root, packages } = serde_json::from_str(&text).ok()?;
        let packages = packages.into_iter().map(|it| (it.name.clone(), it)).collect();
        Some(Crates { root: workspace_root, packages, named: RefCell::default() })
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.packages.keys().map(String::as_str)
    }

    /// Returns the files of these crates and of all that they use, but not by way of those in `without`.
    pub(crate) fn files(&self, of: &[&str], without: &[&str]) -> io::Result<BTreeSet<PathBuf>> {
        let (mut next, mut seen) = (of.to_vec(), without.iter().copied().collect::<BTreeSet<_>>());
        let mut files = BTreeSet::new();
        while let Some(name) = next.pop() {
            if seen.insert(name) {
                next.extend(self.uses(name, false));
                let is_built = |file: &PathBuf| {
                    let folder = self.folder(name);
                    let is_of_tests = OF_TESTS.iter().any(|it| file.starts_with(folder.join(it)));
                    !is_of_tests && file.extension().is_none_or(|it| it != "md")
                };
                files.extend(files_at(&self.root, self.folder(name))?.into_iter().filter(is_built));
            }
        }
        Ok(files)
    }

    /// Returns the files that the tests of these crates are built from, and those that their sources name.
    pub(crate) fn files_of_tests(&self, of: &[&str]) -> io::Result<BTreeSet<PathBuf>> {
        let used: Vec<&str> = of.iter().flat_map(|name| self.uses(name, true)).collect();
        let mut files = self.files(&used, &[])?;
        for name in of {
            files.extend(files_at(&self.root, self.folder(name))?);
        }
        let mut named = Vec::new();
        for source in files.iter().filter(|file| file.extension().is_some_and(|it| it == "rs")) {
            named.extend(self.named_in(source)?);
        }
        files.extend(named);
        Ok(files)
    }

    /// Returns the existing paths outside its folder that a source names.
    fn named_in(&self, source: &Path) -> io::Result<Vec<PathBuf>> {
        if let Some(known) = self.named.borrow().get(source) {
            return Ok(known.clone());
        }
        let text = std::fs::read_to_string(self.root.join(source))?;
        let own = self.names().map(|name| self.folder(name)).filter(|it| source.starts_with(it));
        let paths = own.flat_map(|folder| paths_in(&text, source, folder));
        let paths: Vec<_> = paths.filter(|path| self.root.join(path).exists()).collect();
        self.named.borrow_mut().insert(source.to_owned(), paths.clone());
        Ok(paths)
    }

    fn uses(&self, name: &str, with_tests: bool) -> impl Iterator<Item = &str> {
        let counts = move |it: &&Dependency| with_tests || it.kind.as_deref() != Some("dev");
        let own = self.packages[name].dependencies.iter().filter(|it| it.path.is_some());
        own.filter(counts).map(|it| it.name.as_str())
    }

    fn folder(&self, name: &str) -> &Path {
        let folder = self.packages[name].manifest_path.parent();
        folder.and_then(|it| it.strip_prefix(&self.root).ok()).unwrap_or(Path::new(""))
    }
}

/// Returns the paths outside its folder that a source names: `"../x"` from the source, `"/../x"` from the folder of
/// the crate, and `repository("x")` from the root.
fn paths_in(text: &str, source: &Path, of_crate: &Path) -> Vec<PathBuf> {
    let beside = source.parent().unwrap_or(of_crate);
    let ways = [
        ("\"../", beside.join("..")),
        ("\"../", of_crate.join("..")),
        ("\"/../", of_crate.join("..")),
        ("repository(\"", PathBuf::new()),
    ];
    let mut paths = Vec::new();
    for (opening, from) in ways {
        let named = text.split(opening).skip(1).filter_map(|rest| rest.split(['"', '{']).next());
        paths.extend(named.filter(|it| !it.is_empty()).filter_map(|it| normal(&from.join(it))));
    }
    paths
}

/// Returns a path without `..`; none if it does not stay below the root.
fn normal(path: &Path) -> Option<PathBuf> {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => normal.pop().then_some(())?,
            part => normal.push(part),
        }
    }
    normal.file_name().is_some().then_some(normal)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ours() -> Crates {
        Crates::of_workspace(&raft_testing::repository("")).expect("it is a workspace")
    }

    #[test]
    fn a_crate_reads_what_it_uses_and_what_it_embeds() {
        let files = ours().files(&["raft-checker"], &[]).unwrap();
        let has = |file: &str| files.contains(Path::new(file));
        assert!(has("model/core/src/election.rs") && has("model/view/Cargo.toml"));
        assert!(has("model/checker/packaged/specs/configs/figure-3.toml"));
        assert!(!has("model/checker/tests/main.rs") && !has("support/testing/src/lib.rs"));
    }

    #[test]
    fn a_crate_that_is_left_out_takes_along_what_only_it_uses() {
        let files = ours().files(&["raftcheck"], &["raft-course"]).unwrap();
        let has = |file: &str| files.contains(Path::new(file));
        assert!(
            !has("other-rafts/course/go/walk.go") && !has("support/linearizability/src/lib.rs")
        );
        assert!(has("other-rafts/hunt/src/lib.rs"));
    }

    #[test]
    fn tests_read_the_files_that_they_name() {
        let files = ours().files_of_tests(&["raft-checker"]).unwrap();
        let has = |file: &str| files.contains(Path::new(file));
        assert!(has("README.md") && has("specs/rules.md") && has("specs/corpus"));
        assert!(has("support/testing/src/lib.rs") && !has("docs/hunt.md"));
    }
}
