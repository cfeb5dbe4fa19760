//! The outcomes of a run, or of a shard of it, as JSON.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::trials::Outcome;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Results {
    /// The numbers of seeds: for the hunt, and for plain steps.
    pub(crate) seeds: [u64; 2],
    /// The machine of each shard.
    pub(crate) machines: Vec<String>,
    /// By the name of the bug.
    pub(crate) outcomes: BTreeMap<String, Outcome>,
}

impl Results {
    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        std::fs::write(path, serde_json::to_string_pretty(self)?)
            .context(format!("cannot write {}", path.display()))
    }

    /// Joins the files of shards.
    pub(crate) fn merge(files: &[PathBuf]) -> Result<Results> {
        files.iter().try_fold(Results::default(), |all, file| {
            let read = || all.and(serde_json::from_slice(&std::fs::read(file)?)?);
            read().context(file.display().to_string())
        })
    }

    fn and(mut self, other: Results) -> Result<Results> {
        ensure!(
            self.machines.is_empty() || self.seeds == other.seeds,
            "it has other numbers of seeds"
        );
        for (name, outcome) in other.outcomes {
            ensure!(!self.outcomes.contains_key(&name), "an earlier file has {name} too");
            self.outcomes.insert(name, outcome);
        }
        self.machines.extend(other.machines);
        Ok(Results { seeds: other.seeds, ..self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(bug: &str, seeds: u64) -> Results {
        let outcomes = [(bug.to_owned(), Outcome::default())].into();
        Results { seeds: [seeds, 1], machines: vec!["one".to_owned()], outcomes }
    }

    #[test]
    fn only_shards_with_the_same_seeds_and_other_bugs_are_joined() {
        assert_eq!(shard("a", 10).and(shard("b", 10)).unwrap().outcomes.len(), 2);
        assert!(shard("a", 10).and(shard("a", 10)).is_err());
        assert!(shard("a", 10).and(shard("b", 9)).is_err());
    }
}
