//! Bounded configurations: small TOML files that define the cluster to explore, and describe the
//! cases that it leaves out.

// The functions that lead to `toml::from_str` are `#[inline]`. So its many instances are compiled in the
// programs, which are not optimised, and not in this crate.

use std::path::{Path, PathBuf};

use raft_cli::file_kind::{Kind, mistaken};
use raft_cli::name::{Meant, name_or_file};
use raft_cli::text;
use raft_core::{LeaderStability, Limits, NodeId, Paper};
use raft_explore::MAX_SERVERS;
use raft_explore::bounded_network::MAX_IN_FLIGHT;
use raft_trace::{ApplyMode, DiskMode, Settings};
use raft_view::properties::{Property, PropertySet};
pub use raft_view::verdict::Network;
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;
use crate::cluster::budget::{Bounds, Members};
use crate::cluster::rename::Renaming;
use crate::embedded::embedded;
use crate::node_properties::recovers_on_any_graph;
use crate::script::{BadLine, Script};

/// A group of configurations, by the time that they take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tier {
    /// The default configurations, for every change: all together at most a minute on two cores.
    Smoke,
    /// All together at most half an hour.
    Nightly,
    /// As long as it takes.
    Deep,
}

impl Tier {
    /// Returns its name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Tier::Smoke => "smoke",
            Tier::Nightly => "nightly",
            Tier::Deep => "deep",
        }
    }
}

/// A cluster, its bounds and what they leave out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundedConfig {
    /// Its name, which is that of its file.
    pub name: String,
    /// Its group, by the time that it takes.
    pub tier: Tier,
    /// What it is for.
    pub about: String,
    /// What its bounds leave out, in words.
    pub leaves_out: String,
    /// The properties that it is for: to explore it without testing one of them is a failure. None if
    /// the file does not say.
    pub properties: Option<PropertySet>,
    /// The cluster.
    pub settings: Settings,
    /// The network that a check explores. If that is any network, the bounds on messages and heartbeats apply only
    /// to mutants and to the search for a shortest run.
    pub network: Network,
    /// The tier in which a check explores any network as well, if the network has bounds.
    pub any_network_in: Option<Tier>,
    /// How much may happen.
    pub bounds: Bounds,
    /// Whether to check in every state that every majority can recover from it.
    pub recover: bool,
    /// Whether to check in every state that a leader is elected and stays on every graph of links.
    pub recover_on_any_graph: bool,
    /// What happens before the search begins, line by line; empty if it begins with the first start
    /// of the cluster.
    pub script: Vec<String>,
}

/// The reason why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file or folder cannot be read.
    #[error("cannot read {path}: {source}")]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// The file is not TOML of the right form.
    #[error("{path}: {message}")]
    Syntax {
        /// The file.
        path: PathBuf,
        /// Its contents.
        text: String,
        /// The place of the mistake in the contents, in bytes.
        span: std::ops::Range<usize>,
        /// The mistake.
        message: String,
    },
    /// Numbers that cannot be explored.
    #[error("{name}: {reason}")]
    Bounds {
        /// The configuration.
        name: String,
        /// The mistake in the numbers.
        reason: String,
    },
    /// A line of the script names no action that is possible there.
    #[error(
        "{name}: step {step} of the script, {line:?}, is not possible; possible are: {possible}"
    )]
    Script {
        /// The configuration.
        name: String,
        /// The line's place, counted from 1.
        step: usize,
        /// The line.
        line: String,
        /// The actions that are possible there.
        possible: String,
    },
    /// No configuration has this name.
    #[error("there is no configuration {name:?}")]
    Unknown {
        /// The name.
        name: String,
        /// Names with a similar spelling, if there are any.
        nearest: Vec<String>,
    },
    /// No configuration belongs to this tier.
    #[error("no configuration belongs to the tier {0}")]
    EmptyTier(&'static str),
}

/// The file, word for word.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct File {
    tier: Tier,
    about: String,
    leaves_out: String,
    properties: Option<Vec<Property>>,
    servers: u64,
    #[serde(default)]
    spares: u64,
    batch: usize,
    window: usize,
    disk: DiskMode,
    apply: ApplyMode,
    #[serde(default = "LeaderStability::off")]
    stability: LeaderStability,
    #[serde(default)]
    network: Network,
    any_network_in: Option<Tier>,
    #[serde(default)]
    recover: bool,
    #[serde(default)]
    recover_on_any_graph: bool,
    #[serde(default)]
    script: Vec<String>,
    bounds: Bounds,
}

/// The number of reads that a leader of a bounded cluster keeps waiting at most; higher than any
/// bound on reads.
pub(crate) const READS_WAITING: usize = 1024;

impl BoundedConfig {
    /// Reads a configuration from the text of its file.
    ///
    /// # Errors
    ///
    /// [`ConfigError::Syntax`] or [`ConfigError::Bounds`].
    #[inline]
    pub fn parse(path: &Path, text: &str) -> Result<BoundedConfig, ConfigError> {
        let file: File = toml::from_str(text).map_err(|error| ConfigError::Syntax {
            path: path.to_owned(),
            text: text.to_owned(),
            span: error.span().unwrap_or(0..0),
            message: mistaken(text, Kind::Configuration)
                .unwrap_or_else(|| error.message().to_owned()),
        })?;
        let config = BoundedConfig {
            name: text::name(path),
            tier: file.tier,
            about: file.about,
            leaves_out: file.leaves_out,
            properties: file.properties.map(|properties| properties.into_iter().collect()),
            settings: Settings {
                servers: file.servers,
                spares: file.spares,
                limits: Limits { batch: file.batch, window: file.window, reads: READS_WAITING },
                stability: file.stability,
                disk: file.disk,
                apply: file.apply,
            },
            network: file.network,
            any_network_in: file.any_network_in,
            bounds: file.bounds,
            recover: file.recover,
            recover_on_any_graph: file.recover_on_any_graph,
            script: file.script,
        };
        config.check()?;
        Ok(config)
    }

    /// Reads a configuration from a file; `-` is standard input.
    ///
    /// # Errors
    ///
    /// [`ConfigError`], except [`ConfigError::Unknown`].
    #[inline]
    pub fn read(path: &Path) -> Result<BoundedConfig, ConfigError> {
        let text = text::read_settings(path)
            .map_err(|source| ConfigError::Io { path: path.to_owned(), source })?;
        BoundedConfig::parse(path, &text)
    }

    /// Checks whether every line of its script is possible with the transition functions as they
    /// are. A search skips the lines that are not, so that changed functions can be explored as
    /// well.
    ///
    /// # Errors
    ///
    /// The first line that is not possible.
    pub fn check_script(&self) -> Result<(), ConfigError> {
        let bad = |line: BadLine| ConfigError::Script {
            name: self.name.clone(),
            step: line.step,
            line: line.line,
            possible: line.possible.join("; "),
        };
        self.script().check(&Cluster::boot(&self.settings, &Paper)).map_err(bad)?;
        let waiting = self.script().start(&Paper).cluster.in_flight().count();
        if waiting > self.bounds.in_flight {
            let reason = format!(
                "the script ends with {waiting} messages on the network, and in_flight = {}",
                self.bounds.in_flight
            );
            return Err(ConfigError::Bounds { name: self.name.clone(), reason });
        }
        Ok(())
    }

    /// Returns the renamings of the servers that symmetry reduction may use. Entries, snapshots and
    /// the history contain the members of the cluster and are not renamed, so each set of members that can
    /// occur has to stay as it is.
    pub fn renamings(&self) -> Vec<Renaming> {
        let founders = self.settings.founders();
        let wanted =
            self.bounds.members.iter().flat_map(|members| [&members.voters, &members.learners]);
        let sets: Vec<_> = std::iter::once(&founders).chain(wanted).collect();
        let keeps = |renaming: &Renaming| sets.iter().all(|set| renaming.set(set) == **set);
        Renaming::all(self.settings.servers).into_iter().filter(keeps).collect()
    }

    /// Returns the script that leads to the start of the search.
    pub(crate) fn script(&self) -> Script<'_> {
        Script { settings: &self.settings, bounds: &self.bounds, lines: &self.script }
    }

    /// Returns whether the file says that it is for this property.
    fn is_for(&self, property: Property) -> bool {
        self.properties.is_some_and(|properties| properties.contains(property))
    }

    fn check(&self) -> Result<(), ConfigError> {
        let Settings { servers, limits, .. } = &self.settings;
        let in_flight = self.bounds.in_flight;
        let others = usize::try_from(*servers).unwrap_or(usize::MAX).saturating_sub(1);
        let reason = if *servers == 0 || *servers > MAX_SERVERS as u64 {
            format!("servers = {servers}; between 1 and {MAX_SERVERS} can be explored")
        } else if limits.batch == 0 || limits.window == 0 {
            "batch and window must be at least 1, or nothing is ever replicated".to_owned()
        } else if self.bounds.max_term == 0 || self.bounds.max_term > 64 {
            format!("max_term = {}; it must be between 1 and 64", self.bounds.max_term)
        } else if in_flight < others || in_flight > MAX_IN_FLIGHT {
            format!(
                "in_flight = {in_flight}; it must be at least {others}, so that a candidate can ask \
                 everybody at once, and at most {MAX_IN_FLIGHT}"
            )
        } else if self.settings.spares >= *servers {
            "somebody has to found the cluster: fewer servers must be spares".to_owned()
        } else if let Some(reason) = wrong_members(&self.settings, &self.bounds) {
            reason
        } else if self.leaves_out.trim().is_empty() {
            "leaves-out must say what the bounds leave out".to_owned()
        } else if self.any_network_in.is_some() && self.network == Network::Any {
            "any-network-in is for a configuration with a bounded network".to_owned()
        } else if self.is_for(Property::CanRecover) && !self.recover {
            "it is for can-recover, which needs recover = true".to_owned()
        } else if self.is_for(Property::RecoversOnAnyGraph) && !self.recover_on_any_graph {
            "it is for recovers-on-any-graph, which needs recover-on-any-graph = true".to_owned()
        } else if self.recover_on_any_graph && !recovers_on_any_graph::is_claimed(&self.settings) {
            format!(
                "recover-on-any-graph is for pre-vote with check quorum, and for at most \
                 {} servers",
                recovers_on_any_graph::MOST_SERVERS
            )
        } else {
            return Ok(());
        };
        Err(ConfigError::Bounds { name: self.name.clone(), reason })
    }
}

/// Returns the reason why an operator cannot ask for the members of some bounds, if there is one.
pub(crate) fn wrong_members(settings: &Settings, bounds: &Bounds) -> Option<String> {
    let Bounds { changes, members, .. } = bounds;
    if (*changes > 0) == members.is_empty() {
        return Some("changes and members belong together".to_owned());
    }
    let known = |id: &NodeId| (1..=settings.servers).contains(&id.0);
    let named = |wanted: &Members| wanted.voters.union(&wanted.learners).all(known);
    let fine =
        |wanted: &Members| !wanted.voters.is_empty() && wanted.voters.is_disjoint(&wanted.learners);
    let wrong = members.iter().any(|wanted| !named(wanted) || !fine(wanted));
    wrong.then(|| "members must be servers of the cluster, with a voter, each once".to_owned())
}

/// Configurations to choose from.
pub struct Catalog {
    configs: Vec<BoundedConfig>,
}

impl Catalog {
    /// Opens the configurations in a folder, or those that the program carries.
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
    /// [`ConfigError`] of the first one that cannot be used.
    #[inline]
    pub fn embedded() -> Result<Catalog, ConfigError> {
        let parse = |(name, text): &(&str, &str)| {
            BoundedConfig::parse(Path::new(&format!("specs/configs/{name}.toml")), text)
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
            let advice = "it is a file, and not a folder; name it without --configs";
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
            return Err(io(std::io::Error::other("there is no *.toml in it")));
        }
        paths.sort();
        let configs = paths.iter().map(|path| BoundedConfig::read(path));
        configs.collect::<Result<Vec<_>, _>>().map(Catalog::sorted)
    }

    fn sorted(mut configs: Vec<BoundedConfig>) -> Catalog {
        configs.sort_by(|a, b| (a.tier, &a.name).cmp(&(b.tier, &b.name)));
        Catalog { configs }
    }

    /// Returns all configurations, the default ones first.
    pub fn all(&self) -> &[BoundedConfig] {
        &self.configs
    }

    /// Returns the configurations of a tier.
    pub fn tier(&self, tier: Tier) -> Vec<BoundedConfig> {
        self.configs.iter().filter(|config| config.tier == tier).cloned().collect()
    }

    /// Returns the configurations with these names and those of a tier, each once. Without names
    /// and without a tier, returns the default configurations. A configuration whose `any_network_in` is the
    /// tier is returned with any network.
    ///
    /// # Errors
    ///
    /// As for [`find`](Catalog::find), and [`ConfigError::EmptyTier`].
    #[inline]
    pub fn choose(
        &self,
        names: &[String],
        tier: Option<Tier>,
    ) -> Result<Vec<BoundedConfig>, ConfigError> {
        let mut configs =
            names.iter().map(|name| self.find(name)).collect::<Result<Vec<_>, _>>()?;
        if let Some(tier) = tier.or(names.is_empty().then_some(Tier::Smoke)) {
            let mut of_tier = self.tier(tier);
            let also = self.configs.iter().filter(|config| config.any_network_in == Some(tier));
            of_tier.extend(also.map(|config| BoundedConfig {
                network: Network::Any,
                any_network_in: None,
                ..config.clone()
            }));
            if of_tier.is_empty() {
                return Err(ConfigError::EmptyTier(tier.name()));
            }
            configs.extend(of_tier);
        }
        let mut once = Vec::new();
        for config in configs {
            if !once.contains(&config) {
                once.push(config);
            }
        }
        Ok(once)
    }

    /// Returns the configuration with that name, or the one in that file.
    ///
    /// # Errors
    ///
    /// [`ConfigError::Unknown`] with the nearest names, or the error of the file.
    #[inline]
    pub fn find(&self, name: &str) -> Result<BoundedConfig, ConfigError> {
        let unknown = |nearest| ConfigError::Unknown { name: name.to_owned(), nearest };
        match name_or_file(name, self.configs.iter().map(|config| config.name.as_str())) {
            Meant::Known(known) => {
                let found = self.configs.iter().find(|config| config.name == known);
                found.cloned().ok_or_else(|| unknown(Vec::new()))
            }
            Meant::File(path) => BoundedConfig::read(path),
            Meant::Nothing(nearest) => Err(unknown(nearest)),
        }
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
    "everything-3-removal",
    "figure-3",
    "figure-8-3",
    "figure-8-end-3",
    "learner-3",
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
    "queue-4",
    "reads-3",
    "reads-3-command",
    "reads-3-rounds",
    "reads-3-terms",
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
    "removal-queue-2",
    "remove-voter-2",
    "remove-voter-3",
    "replace-two-5",
    "replace-voter-4",
    "replication-3",
    "replication-3-batches",
    "replication-3-wide",
    "replication-5",
    "restore-3-queue",
    "snapshot-2",
    "snapshot-3",
    "snapshot-3-command",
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
