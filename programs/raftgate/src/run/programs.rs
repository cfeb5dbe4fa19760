//! The programs of this project that checks run. One that is older than its sources is not used: what it
//! says is true of other sources.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::plan::{Check, Plan};

/// The programs of this project that checks run.
pub(crate) const PROGRAMS: [&str; 2] = ["raftcheck", "raftgate"];

/// The place of these programs.
pub(crate) struct Programs {
    pub(crate) folder: PathBuf,
    /// Whether they were built for this run. Otherwise they may be of older sources.
    pub(crate) were_built: bool,
}

impl Programs {
    /// Returns the path of a check's program, and whether it is one of this project.
    pub(crate) fn find(&self, root: &Path, name: &str) -> (PathBuf, bool) {
        let is_ours = PROGRAMS.contains(&name);
        let path = if is_ours {
            self.folder.join(name)
        } else if name.contains('/') {
            root.join(name)
        } else {
            PathBuf::from(name)
        };
        (path, is_ours)
    }

    /// Returns a source that has changed since the program of a check was built.
    pub(crate) fn newer_source(&self, root: &Path, check: &Check, plan: &Plan) -> Option<PathBuf> {
        let name = &check.command[0];
        let (program, is_ours) = self.find(root, name);
        if !is_ours || self.were_built {
            return None;
        }
        // A program that does not exist is named when the check starts it.
        let built = program.metadata().and_then(|data| data.modified()).ok()?;
        let sources = built_from(&program).unwrap_or_else(|| read_by_checks(name, plan));
        let is_newer = |path: &PathBuf| last_change(&root.join(path)).is_none_or(|at| at > built);
        let newer = sources.into_iter().find(is_newer)?;
        // Cargo's list has whole paths, with `..` in them.
        let path = root.join(&newer).canonicalize().unwrap_or(newer);
        Some(path.strip_prefix(root).unwrap_or(&path).to_owned())
    }
}

/// Returns whether cargo has built a program after the last change of its sources.
pub(crate) fn is_current(program: &Path) -> bool {
    let is_older =
        |source: &PathBuf| last_change(source).is_some_and(|at| Some(at) <= last_change(program));
    built_from(program).is_some_and(|sources| sources.iter().all(is_older))
}

/// Returns the files from which cargo has built a program; none if it lies in another place than there.
fn built_from(program: &Path) -> Option<Vec<PathBuf>> {
    let list = std::fs::read_to_string(program.with_added_extension("d")).ok()?;
    let (_, files) = list.split_once(": ")?;
    // A blank in a name is written as `\ `.
    let files = files.replace("\\ ", "\0");
    Some(files.split_whitespace().map(|file| file.replace('\0', " ").into()).collect())
}

/// Returns what the checks of a program read, except the files that their commands name: these are read when
/// a check runs, and the program was built from the others.
fn read_by_checks(name: &str, plan: &Plan) -> Vec<PathBuf> {
    let checks = || plan.checks.iter().filter(|check| check.command[0] == name);
    let is_named =
        |path: &Path| checks().flat_map(|check| &check.command).any(|word| Path::new(word) == path);
    checks().flat_map(Check::inputs).filter(|path| !is_named(path)).cloned().collect()
}

/// Returns the time of the last change of a file, or of the files in a folder; none if there is none.
fn last_change(path: &Path) -> Option<SystemTime> {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.filter_map(|entry| last_change(&entry.ok()?.path())).max();
    }
    path.metadata().ok()?.modified().ok()
}
