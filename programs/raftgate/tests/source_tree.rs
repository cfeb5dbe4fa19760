//! Lists the project's files without git, which a source archive does not have.

use std::path::{Path, PathBuf};

use raft_testing::repository;

/// Returns the files and symbolic links relative to the root, except hidden ones and build output.
pub(crate) fn files() -> Vec<PathBuf> {
    let ignored = std::fs::read_to_string(repository(".gitignore")).unwrap();
    let is_ignored = |path: &Path| {
        let is_hidden = path.file_name().unwrap().as_encoded_bytes().starts_with(b".");
        is_hidden
            || ignored.lines().any(|line| Path::new("/").join(path).ends_with(line))
            || repository(path).join("CACHEDIR.TAG").exists()
    };
    let (mut files, mut directories) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(repository(&directory)).unwrap().map(Result::unwrap) {
            let path = directory.join(entry.file_name());
            if is_ignored(&path) {
                continue;
            }
            if entry.file_type().unwrap().is_dir() {
                directories.push(path);
            } else {
                files.push(path);
            }
        }
    }
    files
}

/// Returns those of [`files`] that have this extension.
pub(crate) fn with_extension(extension: &str) -> impl Iterator<Item = PathBuf> {
    files().into_iter().filter(move |path| path.extension().is_some_and(|it| it == extension))
}
