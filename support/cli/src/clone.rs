//! Finds the clone of this project that contains the current directory.

use std::path::{Path, PathBuf};

/// A file that every clone has, relative to its root.
const MARKER: &str = "specs/gate.toml";

/// Returns the path from the current directory to the root of its clone, such as `../..`. It is empty in the root itself,
/// and outside any clone. The path is relative, so that it is short in messages.
fn root() -> PathBuf {
    root_from(&std::env::current_dir().unwrap_or_default())
}

/// Returns the path of a file of the clone, from the current directory.
#[must_use]
pub fn path(of_root: &str) -> PathBuf {
    root().join(of_root)
}

fn root_from(directory: &Path) -> PathBuf {
    let levels = directory.ancestors().position(|it| it.join(MARKER).is_file());
    std::iter::repeat_n("..", levels.unwrap_or(0)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_root_is_that_of_the_innermost_clone() {
        let home = tempfile::tempdir().unwrap();
        assert_eq!(root_from(home.path()), Path::new(""));
        for clone in ["a", "a/copy"].map(|it| home.path().join(it)) {
            std::fs::create_dir_all(clone.join("specs/configs")).unwrap();
            std::fs::write(clone.join(MARKER), "").unwrap();
            assert_eq!(root_from(&clone), Path::new(""));
            assert_eq!(root_from(&clone.join("specs/configs")), Path::new("../.."));
        }
    }
}
