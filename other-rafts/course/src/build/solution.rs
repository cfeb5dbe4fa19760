//! Finds solutions in a folder.

use std::fs;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;

use crate::shared::error::Error;

/// The maximum directory depth at which solutions are found.
const DEEPEST: usize = 7;

/// The maximum size of a source file, in bytes. Larger files are skipped.
const LARGEST: u64 = 4 << 20;

pub(crate) const MAKE: &str = "\nfunc Make(";

/// The constructor that replaces `Make` in CMU's course 15-440, whose labrpc is called `rpc`.
pub(crate) const NEW_PEER: &str = "\nfunc NewPeer(";

/// For each kind of Raft package: the source fragments that identify it, the course's file or folder that must exist in
/// a parent directory, and its lab.
const KINDS: [(&[&str], &str, Lab); 3] = [
    (&[MAKE, "ClientEnd", ") GetState("], "labrpc", Lab::Raft),
    (&[NEW_PEER, "ClientEnd", ") PutCommand("], "rpc", Lab::Raft),
    (&["\nfunc NewRawNode(", "eraftpb"], "go.mod", Lab::TinyKv),
];

/// A solution of the lab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Solution {
    /// The folder of its package.
    pub package: PathBuf,
    /// The folder that has labrpc and the course's other packages.
    pub(crate) root: PathBuf,
    pub(crate) lab: Lab,
}

/// The lab that a solution is checked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lab {
    /// The Raft package, and then the key/value service if it is implemented.
    Raft,
    /// Only the key/value service.
    KeyValue,
    /// The package `raft` of TinyKV.
    TinyKv,
}

impl Solution {
    /// Returns the path of the package below the root, such as `raft1`.
    pub(crate) fn name(&self) -> String {
        self.package.strip_prefix(&self.root).unwrap_or(&self.package).display().to_string()
    }

    /// Returns a placeholder for a student's folder that has no checkable solution. [`check`](crate::check()) returns
    /// an error for it.
    pub fn missing(folder: &Path) -> Solution {
        Solution { package: folder.to_owned(), root: folder.to_owned(), lab: Lab::Raft }
    }

    fn has_labrpc(&self) -> bool {
        self.root != self.package
    }

    pub(crate) fn require_labrpc(&self) -> Result<(), Error> {
        if self.has_labrpc() { Ok(()) } else { Err(Error::NoSolution(self.package.clone())) }
    }
}

/// Returns the solutions in a folder and below it, in the order of their paths.
///
/// For a class, every student's folder yields at least one result, so that nobody is overlooked.
/// [`check`](crate::check()) returns an error for a result that has no Raft or no labrpc.
///
/// # Errors
///
/// If the folder cannot be read, or contains no solution.
pub fn find(folder: &Path) -> Result<Vec<Solution>, Error> {
    let top = folder.canonicalize().map_err(Error::at(folder))?;
    if let Some(service) = top.ancestors().take(2).find(|it| is_key_value(it)) {
        let rafts = below(service.parent().unwrap_or(service), 1).into_iter();
        let is_other = |it: &Solution| !service.ends_with(format!("kv{}", it.name()));
        let raft = rafts.filter(Solution::has_labrpc).min_by_key(is_other);
        let raft = raft.ok_or_else(|| Error::NoSolution(folder.to_owned()))?;
        return Ok(vec![Solution { lab: Lab::KeyValue, ..raft }]);
    }
    let mut found = below(&top, DEEPEST);
    let (first, last) = match &found[..] {
        [only] if only.has_labrpc() => return Ok(found),
        [only] => return Err(Error::NoSolution(only.package.clone())),
        [first, .., last] => (first, last),
        [] => return Err(Error::NoSolution(folder.to_owned())),
    };
    let class = first.package.ancestors().find(|it| last.package.starts_with(it));
    if let Some(class) = class.filter(|it| !is_course(it)) {
        let is_empty =
            |it: &PathBuf| it.is_dir() && !found.iter().any(|found| found.package.starts_with(it));
        let empty = entries(class)?.into_iter().filter(is_empty).collect_vec();
        found.extend(empty.iter().map(|it| Solution::missing(it)));
        found.sort_by(|a, b| a.package.cmp(&b.package));
    }
    Ok(found)
}

fn below(folder: &Path, depth: usize) -> Vec<Solution> {
    let files = go_files(folder).unwrap_or_default();
    let kind = KINDS.iter().find(|(marks, ..)| has_all(&files, marks));
    if let Some(&(_, beside, lab)) = kind
        && let Some(root) = folder.ancestors().skip(1).take(2).find(|it| it.join(beside).exists())
    {
        return vec![Solution { package: folder.to_owned(), root: root.to_owned(), lab }];
    }
    // Follow symbolic links only at the top level, where a class may be assembled from links. That rules out cycles.
    let is_open = |it: &PathBuf| depth > 0 && it.is_dir() && (depth == DEEPEST || !it.is_symlink());
    let inner = entries(folder).unwrap_or_default().into_iter().filter(is_open);
    let mut found = inner.flat_map(|it| below(&it, depth - 1)).collect_vec();
    if is_course(folder) && found.iter().any(Solution::has_labrpc) {
        found.retain(Solution::has_labrpc); // the others are the student's backup copies
    } else if kind.is_some() && found.is_empty() {
        found.push(Solution::missing(folder));
    }
    found
}

fn is_course(folder: &Path) -> bool {
    ["labrpc", "src/labrpc"].iter().any(|it| folder.join(it).is_dir())
}

fn has_all(files: &[(String, String)], marks: &[&str]) -> bool {
    marks.iter().all(|mark| files.iter().any(|(_, text)| text.contains(mark)))
}

fn is_key_value(folder: &Path) -> bool {
    let marks = ["\nfunc StartKVServer(", "\nfunc MakeClerk(", "maxraftstate"];
    go_files(folder).is_ok_and(|files| has_all(&files, &marks))
}

/// Returns a folder's entries in sorted order, without the names that Go ignores.
fn entries(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let all = fs::read_dir(folder).map_err(Error::at(folder))?.flatten();
    let visible = all.filter(|it| !it.file_name().to_string_lossy().starts_with(['.', '_']));
    Ok(visible.map(|it| it.path()).sorted().collect())
}

/// Returns the names and texts of a package's files, without its tests.
pub(crate) fn go_files(package: &Path) -> Result<Vec<(String, String)>, Error> {
    let mut files = Vec::new();
    for path in entries(package)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let is_source =
            path.extension().is_some_and(|it| it == "go") && !name.ends_with("_test.go");
        if is_source && path.metadata().is_ok_and(|it| it.is_file() && it.len() <= LARGEST) {
            let bytes = fs::read(&path).map_err(Error::at(&path))?;
            files.push((name, String::from_utf8_lossy_owned(bytes)));
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::{find, fs};

    /// Returns the solutions among these files, with whether they can be checked.
    fn found(files: &[&str]) -> Vec<(String, bool)> {
        let folder = tempfile::tempdir().expect("a folder");
        let top = folder.path().canonicalize().expect("it exists");
        for file in files.iter().map(|it| top.join(it)) {
            fs::create_dir_all(file.parent().expect("a folder")).expect("it can be made");
            let is_raft = file.ends_with("raft.go");
            fs::write(file, if is_raft { "\nfunc Make(ClientEnd) GetState(" } else { "" })
                .expect("it is ours");
        }
        let described = |it: super::Solution| {
            let name = it.package.strip_prefix(&top).expect("it is inside");
            (name.to_string_lossy().replace('\\', "/"), it.has_labrpc())
        };
        find(&top).expect("there is one").into_iter().map(described).collect()
    }

    #[test]
    fn every_folder_of_a_class_counts() {
        let class = found(&[
            "all/a/raft/raft.go",
            "all/a/labrpc/x",
            "all/b/lab.zip",
            "all/c/raft.go",
            "docs/x",
        ]);
        let expected = [("all/a/raft", true), ("all/b", false), ("all/c", false)];
        assert_eq!(class, expected.map(|(name, is_whole)| (name.to_owned(), is_whole)));
    }

    #[test]
    fn a_course_with_a_copy_of_raft_go_is_no_class() {
        let course = found(&["src/raft/raft.go", "src/labrpc/x", "old/raft.go", "docs/x"]);
        assert_eq!(course, [("src/raft".to_owned(), true)]);
    }
}
