//! Files of the repository, and files that a program has written.

use std::path::{Path, PathBuf};

/// Returns the absolute path of a file or folder of the repository in which the test runs.
pub fn repository(path: impl AsRef<Path>) -> PathBuf {
    // A path that is compiled in would lead back to the original of a copied or moved clone.
    let here = std::env::current_dir().expect("the current directory exists");
    let root = here.ancestors().find(|it| it.join("specs/gate.toml").is_file());
    root.expect("tests run in a clone").join(path)
}

/// Returns the paths of all traces in `specs/corpus` that replay exactly, sorted.
pub fn corpus() -> Vec<PathBuf> {
    let folder = std::fs::read_dir(repository("specs/corpus")).expect("the corpus is a folder");
    let mut traces: Vec<PathBuf> = folder.map(|file| file.expect("a file").path()).collect();
    traces.retain(|path| path.extension().is_some_and(|it| it == "jsonl"));
    assert!(!traces.is_empty(), "the corpus is empty");
    traces.sort();
    traces
}

/// Asserts that a file of the repository has this text. With `BLESS=1`, writes the text to it instead.
#[track_caller]
pub fn assert_golden(path: &str, found: &str) {
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(repository(path), found).expect("the folder is ours");
    }
    let kept = std::fs::read_to_string(repository(path)).unwrap_or_default();
    assert!(kept == found, "{path} is different; look at it, then BLESS=1. Now it is:\n{found}");
}

/// Reads a file as JSON.
#[track_caller]
pub fn json(path: &Path) -> serde_json::Value {
    parse_json(&std::fs::read_to_string(path).expect("the file was written"))
}

/// Reads a text as JSON.
#[track_caller]
pub fn parse_json(text: &str) -> serde_json::Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Copies a directory with all that it contains.
pub fn copy_directory(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_directory(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}
