//! The catalog of named configurations: either embedded in the binary, or read from a directory.

use std::path::Path;

use raft_support::name::{Meant, name_or_file};
use raft_support::text;
use raft_view::verdict::Network;

use super::bounded_config::{BoundedConfig, ConfigError, Tier};
use super::file::ConfigErrors;
use crate::config::embedded::embedded;

/// A set of configurations, sorted by tier and then by name.
pub struct Catalog {
    configs: Vec<BoundedConfig>,
    allows_large: bool,
}

impl Catalog {
    /// Reads the configurations in a folder, or returns the embedded configurations if no folder is given.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] of the first file that cannot be used.
    #[inline]
    pub fn open(folder: Option<&Path>) -> Result<Catalog, ConfigError> {
        folder.map_or_else(Catalog::embedded, Catalog::read)
    }

    /// Returns the configurations of `specs/configs` as they were when the program was built.
    ///
    /// # Errors
    ///
    /// The [`ConfigError`] of the first invalid configuration.
    #[inline]
    pub fn embedded() -> Result<Catalog, ConfigError> {
        let parse = |(name, text): &(&str, &str)| {
            BoundedConfig::parse(Path::new(&format!("specs/configs/{name}.toml")), text)
                .map_err(ConfigErrors::first)
        };
        EMBEDDED.iter().map(parse).collect::<Result<Vec<_>, _>>().map(Catalog::sorted)
    }

    /// Reads all `*.toml` files of a folder, except for hidden ones.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] of the first file that cannot be used.
    #[inline]
    pub fn read(folder: &Path) -> Result<Catalog, ConfigError> {
        let io = |source| ConfigError::Io { path: folder.to_owned(), source };
        if folder.is_file() {
            let advice = "this is a file, not a directory; pass it without --configs";
            return Err(io(std::io::Error::other(advice)));
        }
        let mut paths = Vec::new();
        for entry in std::fs::read_dir(folder).map_err(io)? {
            let path = entry.map_err(io)?.path();
            let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes()[0] == b'.');
            if text::has_extension(&path, "toml") && !is_hidden {
                paths.push(path);
            }
        }
        if paths.is_empty() {
            return Err(io(std::io::Error::other("the directory contains no *.toml file")));
        }
        paths.sort();
        let configs =
            paths.iter().map(|path| BoundedConfig::read(path).map_err(ConfigErrors::first));
        configs.collect::<Result<Vec<_>, _>>().map(Catalog::sorted)
    }

    fn sorted(mut all: Vec<BoundedConfig>) -> Catalog {
        all.sort_by_key(|it| (it.tier, it.name.clone()));
        Catalog { configs: all, allows_large: false }
    }

    /// Also hands out the configurations that [only the layered search](BoundedConfig::needs_layers) can explore.
    #[must_use]
    pub fn with_large_clusters(self) -> Catalog {
        Catalog { allows_large: true, ..self }
    }

    fn admit(&self, config: BoundedConfig) -> Result<BoundedConfig, ConfigErrors> {
        if config.needs_layers() && !self.allows_large {
            return Err(ConfigError::TooLarge(config.name).into());
        }
        Ok(config)
    }

    fn matching(&self, is_wanted: impl Fn(&BoundedConfig) -> bool) -> Vec<BoundedConfig> {
        self.configs.iter().filter(|it| is_wanted(it)).cloned().collect()
    }

    /// Returns all configurations, the default ones first.
    pub fn all(&self) -> &[BoundedConfig] {
        &self.configs
    }

    /// Returns the configurations of a tier.
    pub fn tier(&self, tier: Tier) -> Vec<BoundedConfig> {
        self.matching(|it| it.tier == tier)
    }

    /// Returns the named configurations and all configurations of a tier, without duplicates. With neither names nor a
    /// tier, returns the default tier. A configuration whose `any_network_in` equals the tier is also returned, with
    /// its network set to [`Network::Any`].
    ///
    /// # Errors
    ///
    /// As for [`find`](Catalog::find), and [`ConfigError::EmptyTier`].
    #[inline]
    pub fn choose(
        &self,
        names: &[String],
        tier: Option<Tier>,
    ) -> Result<Vec<BoundedConfig>, ConfigErrors> {
        let mut configs =
            names.iter().map(|name| self.find(name)).collect::<Result<Vec<_>, _>>()?;
        if let Some(tier) = tier.or(names.is_empty().then_some(Tier::Smoke)) {
            let mut of_tier = self.matching(|it| it.tier == tier);
            for mut also in self.matching(|it| it.any_network_in == Some(tier)) {
                (also.network, also.any_network_in) = (Network::Any, None);
                of_tier.push(also);
            }
            if of_tier.is_empty() {
                return Err(ConfigError::EmptyTier(tier.name()).into());
            }
            configs.extend(of_tier);
        }
        let mut once = Vec::new();
        for config in configs {
            if !once.contains(&config) {
                once.push(self.admit(config)?);
            }
        }
        Ok(once)
    }

    /// Returns the configuration with this name. If `name` is the path of a file, reads that file instead.
    ///
    /// # Errors
    ///
    /// [`ConfigError::Unknown`] with the nearest names, or the errors of the file.
    #[inline]
    pub fn find(&self, name: &str) -> Result<BoundedConfig, ConfigErrors> {
        let unknown = |nearest| ConfigError::Unknown { name: name.to_owned(), nearest }.into();
        let found = match name_or_file(name, self.configs.iter().map(|config| config.name.as_str()))
        {
            Meant::Known(known) => {
                let found = self.matching(|config| config.name == known);
                found.into_iter().next().ok_or_else(|| unknown(Vec::new()))
            }
            Meant::File(path) => BoundedConfig::read(path),
            Meant::Nothing(nearest) => Err(unknown(nearest)),
        };
        self.admit(found?)
    }
}

/// Names and texts of the files of `specs/configs`.
const EMBEDDED: &[(&str, &str)] = &embedded!["specs/configs", ".toml":
    "add-voter-3",
    "any-graph-3",
    "any-graph-3-commands",
    "any-graph-3-terms",
    "any-graph-4",
    "check-quorum-3",
    "check-quorum-recover-3",
    "commands-removal-3",
    "commit-3",
    "commit-3-command",
    "commit-3-commands",
    "demote-voter-2",
    "election-2",
    "election-3",
    "election-3-terms",
    "election-4",
    "election-4-votes",
    "election-5",
    "election-5-terms",
    "everything-2",
    "everything-2-command",
    "everything-3",
    "everything-3-command",
    "everything-3-removal",
    "figure-3",
    "figure-8-3",
    "figure-8-5",
    "figure-8-end-3",
    "learner-3",
    "learner-clients-2",
    "learner-faults-2",
    "old-answer-5",
    "old-match-5",
    "overwritten-queue-3",
    "persistence-2",
    "persistence-3",
    "persistence-3-commands",
    "persistence-3-repeats",
    "persistence-3-terms",
    "pre-vote-3",
    "pre-vote-recover-3",
    "production-3",
    "production-5",
    "production-demote-2",
    "production-figure-8-5",
    "production-figure-8-queue-5",
    "production-learner-2",
    "production-learner-4",
    "production-members-3",
    "production-promotion-5",
    "production-queue-2",
    "production-queue-5",
    "production-recover-2",
    "production-recover-3",
    "production-removal-2",
    "production-removal-3",
    "production-shrink-3",
    "production-transfer-3",
    "queue-4",
    "reads-3",
    "reads-3-command",
    "reads-3-rounds",
    "reads-3-terms",
    "reads-3-two",
    "reads-4",
    "reads-crash-3",
    "reads-queue-2",
    "reads-queue-3",
    "reads-queue-3-terms",
    "reads-removal-3",
    "reads-snapshot-crash-3",
    "reads-snapshots-3",
    "recover-2-snapshot",
    "recover-3",
    "recover-3-queue",
    "recover-3-snapshot",
    "recover-members-3",
    "recover-removal-2",
    "removal-5",
    "removal-queue-2",
    "remove-voter-2",
    "remove-voter-3",
    "replace-two-5",
    "replace-voter-4",
    "replication-3",
    "replication-3-batches",
    "replication-3-wide",
    "replication-5",
    "replication-5-terms",
    "restore-3-queue",
    "snapshot-2",
    "snapshot-3",
    "snapshot-3-command",
    "snapshot-3-commands",
    "snapshot-3-terms",
    "snapshot-3-two",
    "snapshot-5",
    "snapshot-crash-3",
    "snapshot-crash-3-commands",
    "snapshot-crash-3-terms",
    "snapshot-late-3",
    "snapshot-members-3",
    "snapshot-queue-3",
    "snapshots-removal-3",
    "sole-voter-1",
    "sole-voter-grows-2",
    "sole-voter-learner-2",
    "stable-leader-3",
    "stable-leader-queue-2",
    "stable-leader-snapshot-3",
    "transfer-2",
    "transfer-3",
    "transfer-3-terms",
    "transfer-4",
    "transfer-commands-3",
    "transfer-reads-3",
    "transfer-removal-3",
];
