//! The outcomes of a run, or of a shard of it, as JSON.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use itertools::Itertools as _;
use serde::{Deserialize, Serialize};

use crate::fixes::Hunted;
use crate::settings::Settings;
use crate::trials::Outcome;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Results {
    pub(crate) settings: Settings,
    /// The machine of each shard.
    pub(crate) machines: Vec<String>,
    /// By the name of the bug.
    pub(crate) outcomes: BTreeMap<String, Outcome>,
    /// Those of the second table, by the name of the switch.
    pub(crate) switches: BTreeMap<String, Hunted>,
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
            self.machines.is_empty() || self.settings == other.settings,
            "it has other settings"
        );
        for (name, outcome) in other.outcomes {
            ensure!(!self.outcomes.contains_key(&name), "an earlier file has {name} too");
            self.outcomes.insert(name, outcome);
        }
        for (name, hunted) in other.switches {
            ensure!(!self.switches.contains_key(&name), "an earlier file has {name} too");
            self.switches.insert(name, hunted);
        }
        self.machines.extend(other.machines);
        Ok(Results { settings: other.settings, ..self })
    }

    /// Returns the sentences that say how the first table was measured.
    pub(crate) fn method_of_bugs(&self) -> String {
        let (Settings { seeds, plain_seeds, hunts_only, .. }, run) = (self.settings, self.run());
        if hunts_only {
            format!(
                "The hunts are from {run}. Seeds for each bug: {seeds}. Plain steps and searches are from an earlier run."
            )
        } else {
            format!(
                "All figures are from {run}. Seeds for each bug: {seeds} for the hunt, {plain_seeds} for plain steps."
            )
        }
    }

    /// Returns the sentences that say how the second table was measured.
    pub(crate) fn method_of_fixes(&self) -> String {
        let (Settings { fix_seeds, without_bug, .. }, run) = (self.settings, self.run());
        format!(
            "These figures are from {run}. Seeds for each switch: {fix_seeds}. Each hunt without a bug had at least {without_bug} s."
        )
    }

    fn run(&self) -> String {
        let machines = self.machines.iter().unique().join(" or ");
        match self.machines.len() {
            1 => format!("one run on {machines}"),
            shards => format!("one run in {shards} shards, each on {machines}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(bug: &str, seeds: u64) -> Results {
        let outcomes = [(bug.to_owned(), Outcome::default())].into();
        let settings = Settings { seeds, ..Settings::default() };
        Results { settings, machines: vec!["one".to_owned()], outcomes, ..Results::default() }
    }

    #[test]
    fn only_shards_with_the_same_seeds_and_other_bugs_are_joined() {
        assert_eq!(shard("a", 10).and(shard("b", 10)).unwrap().outcomes.len(), 2);
        assert!(shard("a", 10).and(shard("a", 10)).is_err());
        assert!(shard("a", 10).and(shard("b", 9)).is_err());
    }
}
