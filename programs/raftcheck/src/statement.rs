//! The statement of the theorem, as this program was built with it. `raftcheck prove` takes only the model and
//! the proof from a folder: what it says of the model must not depend on that folder's definitions.

use std::path::Path;
use std::{fs, io};

macro_rules! embedded {
    ($($name:literal),*) => {
        [$(($name, include_str!(concat!("../", env!("REPOSITORY"), "/specs/proof/", $name)))),*]
    };
}

/// The definitions that the theorems speak of. They import nothing else but the model.
const DEFINITIONS: [(&str, &str); 8] = embedded!(
    "Cluster/Host.lean",
    "Cluster/Run.lean",
    "Cluster/Safety.lean",
    "Cluster/Durability.lean",
    "Raft/Server.lean",
    "Raft/Obligations.lean",
    "Raft/Cluster.lean",
    "Raft/Safety.lean"
);

/// The theorems, and the settings with which Lean finds the definitions.
const CHECK: [(&str, &str); 2] = embedded!("Check.lean", "lakefile.toml");

/// Returns the definitions that a folder lacks, or has in another form. Comments and blanks make no difference.
pub(crate) fn differences(folder: &Path) -> Vec<&'static str> {
    let is_there = |name: &str, own: &str| {
        raft_cli::text::read_settings(&folder.join(name)).is_ok_and(|it| words(&it) == words(own))
    };
    DEFINITIONS.into_iter().filter(|(name, own)| !is_there(name, own)).map(|it| it.0).collect()
}

/// Puts the statement into a copy of the proof.
pub(crate) fn write(copy: &Path) -> io::Result<()> {
    // Lake would prefer these settings.
    let other = copy.join("lakefile.lean");
    if other.exists() {
        fs::remove_file(other)?;
    }
    DEFINITIONS.iter().chain(&CHECK).try_for_each(|(name, text)| fs::write(copy.join(name), text))
}

/// Returns the words of a source in Lean, outside its comments.
fn words(mut source: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let comments = [("--", "\n"), ("/-", "-/")];
    loop {
        let next =
            comments.iter().filter_map(|(begin, end)| Some((source.find(begin)?, end))).min();
        let (code, comment) = source.split_at(next.map_or(source.len(), |it| it.0));
        words.extend(code.split_whitespace());
        let Some((_, rest)) = next.and_then(|(_, end)| comment.split_once(end)) else {
            return words;
        };
        source = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definitions_import_only_each_other_and_the_model() {
        for (name, text) in DEFINITIONS {
            for module in text.lines().filter_map(|line| line.strip_prefix("import ")) {
                let file = module.trim().replace('.', "/") + ".lean";
                let is_carried = DEFINITIONS.iter().any(|it| it.0 == file);
                assert!(is_carried || file == "Core/Step.lean", "{name} imports {module}");
            }
        }
    }

    #[test]
    fn comments_are_no_words() {
        assert_eq!(words("/-- a -- b\r\n-/ def x -- c /- d\n  := 1 -- e"), ["def", "x", ":=", "1"]);
    }
}
