//! Finds solutions in a folder.

use std::fs;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;

use crate::error::Error;

/// How deep a solution may lie in a folder.
const DEEPEST: usize = 7;

/// The size of the largest file that is read.
const LARGEST: u64 = 4 << 20;

/// A solution of the lab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Solution {
    /// The folder of its package.
    pub package: PathBuf,
    /// The folder that has labrpc and the course's other packages.
    pub(crate) root: PathBuf,
}

impl Solution {
    /// Returns the path of the package below the root, such as `raft1`.
    pub(crate) fn name(&self) -> String {
        self.package.strip_prefix(&self.root).unwrap_or(&self.package).display().to_string()
    }
}

/// Returns the solutions in a folder and below it, in the order of their paths.
///
/// # Errors
///
/// If the folder cannot be read, or has none.
pub fn find(folder: &Path) -> Result<Vec<Solution>, Error> {
    let found = below(&folder.canonicalize().map_err(Error::at(folder))?, DEEPEST);
    if found.is_empty() { Err(Error::NoSolution(folder.to_owned())) } else { Ok(found) }
}

fn below(folder: &Path, depth: usize) -> Vec<Solution> {
    let root = folder.ancestors().skip(1).take(2).find(|it| it.join("labrpc").is_dir());
    if let Some(root) = root
        && go_files(folder).is_ok_and(|files| is_raft(&files))
    {
        return vec![Solution { package: folder.to_owned(), root: root.to_owned() }];
    }
    // Links are followed only at the top, where a class may be collected. So no circle is.
    let is_open = |it: &PathBuf| depth > 0 && it.is_dir() && (depth == DEEPEST || !it.is_symlink());
    let inner = entries(folder).unwrap_or_default().into_iter().filter(is_open);
    inner.flat_map(|it| below(&it, depth - 1)).collect()
}

fn is_raft(files: &[(String, String)]) -> bool {
    let has = |mark: &&str| files.iter().any(|(_, text)| text.contains(mark));
    ["\nfunc Make(", "ClientEnd", ") GetState("].iter().all(has)
}

/// Returns what a folder has, without the names that Go ignores.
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
            files.push((name, String::from_utf8_lossy(&bytes).into_owned()));
        }
    }
    Ok(files)
}
