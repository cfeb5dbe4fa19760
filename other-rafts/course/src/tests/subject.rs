//! The Raft in `tests/subjects`, for tests.

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// Returns a path in the folder `tests` of this crate.
pub(crate) fn in_tests(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(path)
}

/// Returns a temporary copy of the sample Raft. `change` gets the text of `raft.go`, and returns files to write into
/// its package.
pub(crate) fn subject(change: impl FnOnce(&str) -> Vec<(&'static str, String)>) -> TempDir {
    let (course, copy) = (in_tests("subjects/raft"), tempfile::tempdir().unwrap());
    for package in ["", "labrpc", "raft"] {
        fs::create_dir_all(copy.path().join(package)).unwrap();
        for file in fs::read_dir(course.join(package)).unwrap().map(Result::unwrap) {
            if file.path().is_file() {
                fs::copy(file.path(), copy.path().join(package).join(file.file_name())).unwrap();
            }
        }
    }
    for (name, text) in change(&fs::read_to_string(course.join("raft/raft.go")).unwrap()) {
        fs::write(copy.path().join("raft").join(name), text).unwrap();
    }
    copy
}
