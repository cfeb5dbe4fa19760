//! Tracks whether the Lean proof covers the current sources of raft-core.
//!
//! The proof covers them if two checks have passed, both of which need Lean: differential testing of raft-core against
//! the Lean model, and the proof about that model. Each check records a hash of the sources that it read. A program
//! that runs without Lean may claim the proof only if both recorded hashes match the current sources.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::{fs, io};

use raft_cli::file::{Destination, FileError};
use sha2::{Digest as _, Sha256};

/// The file with the recorded hashes, relative to the repository root.
pub const RECORD: &str = "specs/checked-sources.txt";

const HEAD: &str = "# Hashes of the sources that last passed the two checks of the proof. Do not edit: see CONTRIBUTING.md.\n";

const CORE: &str = "model/core/src";
const PROOF: &str = "specs/proof";

/// One of the two checks that must pass before the proof can be said to cover raft-core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// Differential testing found that raft-core behaves like its Lean model.
    Compared,
    /// Lean accepted the safety proof about the model of raft-core.
    Proved,
}

impl Check {
    pub const ALL: [Check; 2] = [Check::Compared, Check::Proved];

    /// Returns the command that runs this check and records its success.
    pub fn command(self) -> &'static str {
        match self {
            Check::Compared => "raftgate compare --record",
            Check::Proved => "raftcheck prove --record",
        }
    }

    fn key(self) -> &'static str {
        match self {
            Check::Compared => "compared",
            Check::Proved => "proved",
        }
    }

    fn reads(self, path: &str) -> bool {
        let is_in =
            |prefix: &str| path.strip_prefix(PROOF).is_some_and(|it| it.starts_with(prefix));
        match self {
            Check::Compared => path.starts_with(CORE) || is_in("/Core/") || is_in("/Compare"),
            Check::Proved => is_in("/") && !is_in("/Compare"),
        }
    }
}

/// The contents of raft-core's source files, the proof's source files and the file of recorded hashes, keyed by path
/// relative to the repository root.
#[derive(Clone, Debug, Default)]
pub struct Sources(BTreeMap<String, String>);

impl<'a> FromIterator<&'a (&'a str, &'a str)> for Sources {
    fn from_iter<I: IntoIterator<Item = &'a (&'a str, &'a str)>>(files: I) -> Sources {
        Sources(files.into_iter().map(|&(path, text)| (path.to_owned(), text.to_owned())).collect())
    }
}

impl Sources {
    /// Reads the sources from the repository at `root`. If the file of recorded hashes is missing, it is treated as
    /// empty.
    pub fn read(root: &Path) -> io::Result<Sources> {
        let (mut files, mut open) = (BTreeMap::new(), vec![CORE.to_owned(), PROOF.to_owned()]);
        while let Some(folder) = open.pop() {
            for entry in fs::read_dir(root.join(&folder))? {
                let name = entry?.file_name().to_string_lossy().into_owned();
                let path = format!("{folder}/{name}");
                let file = root.join(&path);
                if name.starts_with('.') {
                    continue;
                }
                if file.is_dir() {
                    open.push(path);
                } else if file.extension().is_some_and(|it| it == "rs" || it == "lean") {
                    files.insert(path, fs::read_to_string(file)?);
                }
            }
        }
        files.insert(RECORD.to_owned(), fs::read_to_string(root.join(RECORD)).unwrap_or_default());
        Ok(Sources(files))
    }

    /// Returns the path and the text of each file of raft-core.
    pub fn of_core(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .iter()
            .filter(|(path, _)| path.starts_with(CORE))
            .map(|(path, text)| (&**path, &**text))
    }

    /// Returns the checks whose recorded hash is absent or does not match these sources.
    pub fn missing(&self) -> Vec<Check> {
        let record = self.0.get(RECORD).map_or("", String::as_str);
        let is_missing = |check: &Check| {
            let current = self.line(*check);
            record.lines().all(|line| line.trim_end() != current)
        };
        Check::ALL.into_iter().filter(is_missing).collect()
    }

    /// Records that `check` has passed for these sources. Read the sources before starting the check, so that an edit
    /// made while it runs is not recorded as checked.
    pub fn record(&self, check: Check, root: &Path) -> Result<(), FileError> {
        let path = root.join(RECORD);
        let former = fs::read_to_string(&path).unwrap_or_default();
        let kept = |other: Check| {
            former.lines().find(|line| line.starts_with(other.key())).map(str::to_owned)
        };
        let lines = Check::ALL.map(|it| if it == check { Some(self.line(it)) } else { kept(it) });
        let text =
            lines.into_iter().flatten().fold(HEAD.to_owned(), |text, line| text + &line + "\n");
        // Do not rewrite the file if it is unchanged: some programs embed the file, and cargo would rebuild them.
        if text == former {
            return Ok(());
        }
        Destination::new(&path, path.exists())?.write(text.as_bytes())
    }

    /// Returns the line for `check` in the file of recorded hashes: the check's key and the hash of the sources that it
    /// reads. The hash ignores comment lines, blank lines and line endings.
    fn line(&self, check: Check) -> String {
        let mut hash = Sha256::new();
        for (path, text) in self.0.iter().filter(|(path, _)| check.reads(path)) {
            let comment = if path.starts_with(CORE) { "//" } else { "-- " };
            let is_code = |line: &&str| !line.is_empty() && !line.trim_start().starts_with(comment);
            for line in
                [path.as_str()].into_iter().chain(text.lines().map(str::trim_end).filter(is_code))
            {
                hash.update(line);
                hash.update("\n");
            }
        }
        hash.finalize().iter().take(16).fold(format!("{} ", check.key()), |mut line, byte| {
            let _ = write!(line, "{byte:02x}");
            line
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUST: &str = "model/core/src/commit.rs";
    const MODEL: &str = "specs/proof/Core/Commit.lean";
    const LEMMA: &str = "specs/proof/Refinement/Step.lean";

    fn missing_after(path: &str, text: &str) -> Vec<Check> {
        let mut sources: Sources = [(RUST, "a\nb\n"), (MODEL, "c"), (LEMMA, "d")].iter().collect();
        let record = Check::ALL.map(|it| sources.line(it)).join("\r\n");
        sources.0.extend([(RECORD.to_owned(), record), (path.to_owned(), text.to_owned())]);
        sources.missing()
    }

    #[test]
    fn an_edit_invalidates_the_checks_that_read_its_file() {
        assert_eq!(missing_after(RUST, "a"), [Check::Compared]);
        assert_eq!(missing_after("model/core/src/new.rs", "e"), [Check::Compared]);
        assert_eq!(missing_after(MODEL, "e"), Check::ALL);
        assert_eq!(missing_after(LEMMA, "sorry"), [Check::Proved]);
    }

    #[test]
    fn comments_and_line_endings_invalidate_nothing() {
        assert_eq!(missing_after(RUST, "//! Why.\r\n\r\na\r\n    // Why.\r\nb"), []);
    }

    #[test]
    fn without_sources_nothing_is_on_record() {
        assert_eq!(Sources::default().missing(), Check::ALL);
    }
}
