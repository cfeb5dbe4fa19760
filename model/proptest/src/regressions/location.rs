//! The directories of a source file's stored runs.
//!
//! A directory is named after the file's path within its package, as in `src-lib`. Release 0.5.0 used the path within
//! the workspace, as in `member-src-lib`. Those directories are still read.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use raft_checker::runs::corpus;

const ROOT: &str = "proptest-regressions";

/// The directories in which Cargo looks for sources. A name without one of them was chosen by the user.
const SOURCE_DIRECTORIES: [&str; 4] = ["src", "tests", "examples", "benches"];

#[derive(Clone)]
pub(super) struct Directories {
    /// The directory to which new runs are written.
    pub(super) own: PathBuf,
    /// Further directories to read.
    pub(super) former: Vec<PathBuf>,
    /// The directories of the package whose runs belong to no source file with a property.
    pub(super) orphans: Vec<PathBuf>,
}

impl Directories {
    pub(super) fn only(own: PathBuf) -> Directories {
        Directories { own, former: Vec::new(), orphans: Vec::new() }
    }

    /// Takes the path of a source file as the compiler gives it: absolute, or relative to the workspace.
    pub(super) fn of_source(file: &str) -> Directories {
        let current = std::env::current_dir().unwrap_or_default();
        let as_in_0_5_0 = current.join(ROOT).join(name_of(file));
        let start = std::env::var_os("CARGO_MANIFEST_DIR").map_or(current, PathBuf::from);
        // A program that runs without its sources has no package.
        let Some((package, name)) = locate(&start, file) else {
            return Directories::only(as_in_0_5_0);
        };
        let own = package.join(ROOT).join(&name);
        let (mut former, mut orphans) = (vec![as_in_0_5_0], Vec::new());
        let entries = std::fs::read_dir(package.join(ROOT)).into_iter().flatten().flatten();
        for directory in entries.map(|it| it.path()).sorted() {
            let other = directory.file_name().and_then(OsStr::to_str).unwrap_or_default();
            let parts = other.split('-').collect_vec();
            // The longest end of the name that is a source file: the start may be the package's place in a workspace.
            let mut ends = (0..parts.len()).map(|first| &parts[first..]);
            match ends.find_map(|end| Some((end.join("-"), source(&package, end)?))) {
                Some((owner, _)) if owner == name => former.push(directory),
                Some((_, file)) if has_property(&file) => {}
                _ if parts.iter().any(|it| SOURCE_DIRECTORIES.contains(it)) => {
                    orphans.push(directory);
                }
                _ => {}
            }
        }
        former = former.into_iter().filter(|it| *it != own).unique().collect();
        let has_runs = |it: &Path| corpus::paths(it).is_ok_and(|runs| !runs.is_empty());
        orphans.retain(|it| *it != own && !former.contains(it) && has_runs(it));
        Directories { own, former, orphans }
    }
}

fn name_of(file: &str) -> String {
    let parts = file.trim_end_matches(".rs").split(['/', '\\', ':']);
    parts.filter(|it| !matches!(*it, "" | "." | "..")).join("-")
}

/// Returns the package of a source file, and the name of the file's directory. `start` is in the workspace.
fn locate(start: &Path, file: &str) -> Option<(PathBuf, String)> {
    let source = start.ancestors().map(|it| it.join(file)).find(|it| it.is_file())?;
    let package = source.ancestors().find(|it| it.join("Cargo.toml").is_file())?;
    Some((package.to_owned(), name_of(source.strip_prefix(package).ok()?.to_str()?)))
}

/// Returns the source file below `directory` that has this name. Each hyphen is a separator or part of a file name.
fn source(directory: &Path, parts: &[&str]) -> Option<PathBuf> {
    let file = directory.join(parts.join("-") + ".rs");
    file.is_file().then_some(file).or_else(|| {
        let below =
            (1..parts.len()).map(|at| (directory.join(parts[..at].join("-")), &parts[at..]));
        below.filter(|(it, _)| it.is_dir()).find_map(|(it, rest)| source(&it, rest))
    })
}

/// Returns whether a source file may still create a property. Its tests can be in another program, so only its text
/// can tell.
fn has_property(file: &Path) -> bool {
    let calls = ["check_runs", "of_states", "of_steps", "of_clients", "with_history"];
    raft_support::text::read(file).is_ok_and(|text| calls.iter().any(|it| text.contains(it)))
}
