//! The options of `raftcheck check`.

use std::path::PathBuf;
use std::time::Duration;

use bytesize::ByteSize;
use clap::ValueEnum;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use raft_checker::config::Strategy;
use raft_checker::fair_runs::{Deliveries, Fairness};
use raft_cli::json::JsonArgs;
use raft_cli::options::positive_duration;
use raft_trace::{ApplyMode, DiskMode};
use raft_view::verdict::Network;

use super::driver::{BoundsArgs, DriverArgs};
use super::shared::{SearchArgs, TierArg};
use crate::junit::JunitArgs;

const EXAMPLES: &str = "\
Examples:
  raftcheck check --servers 2 --terms 3               raft-core, within your own bounds
  raftcheck check --driver ./my-driver --reads 1      Your own Raft: with a command and a read
  raftcheck check election-3 my.toml                  raft-core, in two configurations";

const ONLY_CONFIGURATIONS: &str = "Configurations of raft-core (docs/configurations.md)";

// The help has the headings in the order of these fields.
#[derive(Debug, Default, clap::Args)]
#[command(before_help = EXAMPLES)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct CheckArgs {
    /// Configuration names or paths to TOML files [default: the default configurations]
    #[arg(value_name = "CONFIG")]
    pub(crate) names: Vec<String>,

    #[command(flatten)]
    pub(crate) driver: DriverArgs,

    #[command(flatten)]
    pub(crate) bounds: BoundsArgs,

    #[command(flatten, next_help_heading = "Common options")]
    pub(crate) search: SearchArgs,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) junit: JunitArgs,

    /// Directory for counterexample traces [default: raftcheck-traces]
    #[arg(long, value_name = "DIR")]
    pub(crate) traces: Option<PathBuf>,

    /// Disable symmetry reduction: treat states that differ only by a permutation of server ids as distinct
    #[arg(long)]
    pub(crate) no_symmetry: bool,

    /// Show that raft-core treats all server ids alike, even if it is recorded to; INCOMPLETE if it does not
    #[arg(long, conflicts_with = "no_symmetry", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) require_symmetry: bool,

    #[command(flatten, next_help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) own: OwnArgs,

    #[command(flatten, next_help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) fairness: FairnessArgs,

    /// Show every property with its witness, and the statistics of the search
    #[arg(long, short, conflicts_with = "driver", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) verbose: bool,

    /// Show how often each kind of action took effect
    #[arg(long, conflicts_with_all = ["driver", "checkpoint", "resume"], help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) coverage: bool,

    /// Check all configurations in this tier; smoke selects the default configurations
    #[arg(long, value_name = "TIER", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) tier: Option<TierArg>,

    /// Network model [default: as set in the configuration]
    #[arg(long, value_enum, help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) network: Option<NetworkArg>,

    /// The search [default: dfs for a bounded network; over any network exact, and layered once your own bounds prove
    /// large]. After a violation, the counterexample is shortened
    #[arg(long, value_parser = strategies(), help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) strategy: Option<Strategy>,

    /// Random seed for --strategy simulation [default: 0]
    #[arg(long, value_name = "SEED", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) seed: Option<u64>,

    /// Compare counts, rule coverage and local transitions with a baseline, for example specs/baseline.toml
    #[arg(long, value_name = "FILE", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) baseline: Option<PathBuf>,

    /// Write every local transition (one server's step) to a new file, one per line, to diff two versions of Raft
    #[arg(long, value_name = "FILE", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) transitions: Option<PathBuf>,

    /// Keep the local transitions of each exact search in a directory, for `raftgate conform --explored`
    #[arg(long, value_name = "DIR", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) explored: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) scale: ScaleArgs,
}

/// The options with which a user defines a check of raft-core, beside the bounds.
#[derive(Debug, Default, PartialEq, clap::Args)]
#[group(conflicts_with = "driver")]
pub(crate) struct OwnArgs {
    /// Must be true in every state, for example 'n1 commit <= n1 last' (docs/query-language.md); may be repeated
    #[arg(long, value_name = "PREDICATE")]
    pub(crate) invariant: Vec<String>,

    /// Must be true in some state, for example 'n1 leads and n2 leads'; may be repeated
    #[arg(long, value_name = "PREDICATE")]
    pub(crate) reachable: Vec<String>,

    /// Must come true once the faults end, in every fair run: 'eventually anybody leads', or
    /// 'P leads to Q'; may be repeated
    #[arg(long, value_name = "PROPERTY")]
    pub(crate) liveness: Vec<String>,

    /// Let servers ask for pre-votes before they start a term
    #[arg(long)]
    pub(crate) pre_vote: bool,

    /// When writes become durable [default: atomic]
    #[arg(long, value_enum)]
    pub(crate) disk: Option<DiskArg>,

    /// With a queued disk, the most writes that are pending at one server [default: any number]
    #[arg(long, value_name = "N")]
    pub(crate) pending_writes: Option<u8>,

    /// When committed entries are applied [default: at-once]
    #[arg(long, value_enum)]
    pub(crate) apply: Option<ApplyArg>,

    /// Maximum number of entries in a message [default: 1]
    #[arg(long, value_name = "N")]
    pub(crate) batch: Option<usize>,

    /// Maximum number of unacknowledged entries that a leader sends to a follower [default: 2]
    #[arg(long, value_name = "N")]
    pub(crate) window: Option<usize>,

    /// Number of servers that are not initial members [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) spares: Option<u64>,

    /// Bound the network: maximum number of messages in flight [default: one per peer, at least 2]
    #[arg(long, value_name = "N")]
    pub(crate) in_flight: Option<usize>,

    /// Bound the network: maximum number of heartbeats [default: 1]
    #[arg(long, value_name = "N")]
    pub(crate) heartbeats: Option<u8>,

    /// Bound the network: maximum number of duplicated messages [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) duplicates: Option<u8>,

    /// Inject a bug of `raftcheck mutants --list`, and check only your own queries
    #[arg(long, value_name = "ID", conflicts_with_all = ["checkpoint", "resume"])]
    pub(crate) mutant: Option<String>,

    /// Write the bounds and queries to a new configuration file, then check them
    #[arg(long, value_name = "FILE", conflicts_with = "mutant")]
    pub(crate) save: Option<PathBuf>,
}

/// The options that say which runs count for liveness queries and for recovery.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct FairnessArgs {
    /// For liveness and recovery: the order in which messages arrive once the faults end [default: any]
    #[arg(long, value_enum, value_name = "ORDER")]
    deliveries: Option<DeliveriesArg>,

    /// For liveness and recovery: assume that all servers restart, not only a majority
    #[arg(long)]
    all_up: bool,

    /// For recovery: demand every fair run, also after a membership change
    #[arg(long)]
    every_run: bool,

    /// For liveness: accept a property that holds only with probability 1, because random timers leave its fair loops
    #[arg(long = "probability-1", conflicts_with = "every_run")]
    probability_1: bool,
}

impl FairnessArgs {
    /// Returns the first of these options that is given.
    pub(crate) fn given(&self) -> Option<&'static str> {
        let all = [
            ("--deliveries", self.deliveries.is_some()),
            ("--all-up", self.all_up),
            ("--every-run", self.every_run),
            ("--probability-1", self.probability_1),
        ];
        all.into_iter().find(|(_, is_given)| *is_given).map(|(option, _)| option)
    }

    /// Overrides the settings of a configuration with the options that are given.
    pub(crate) fn apply(&self, fairness: &mut Fairness) {
        fairness.deliveries = self.deliveries.map_or(fairness.deliveries, Into::into);
        fairness.all_up |= self.all_up;
        if self.every_run || self.probability_1 {
            (fairness.every_run, fairness.probability_1) = (self.every_run, self.probability_1);
        }
    }
}

impl CheckArgs {
    /// Returns the search that `--strategy` names, if it is an exhaustive one over any network.
    pub(crate) fn strategy_for_any_network(&self) -> Option<Strategy> {
        self.strategy.filter(|it| !it.suits(Network::Bounded))
    }

    /// Returns whether flags define the configuration or change a named one.
    pub(crate) fn has_overrides(&self) -> bool {
        self.has_bounds_or_queries() || self.fairness.given().is_some()
    }

    /// Like [`has_overrides`](CheckArgs::has_overrides), but ignores the options for fairness.
    pub(crate) fn has_bounds_or_queries(&self) -> bool {
        self.bounds != BoundsArgs::default() || self.own != OwnArgs::default()
    }
}

/// The options for a search that is long.
#[derive(Debug, Default, Clone, clap::Args)]
#[command(next_help_heading = "Long searches: a driver, or one configuration over any network")]
pub(crate) struct ScaleArgs {
    /// Write checkpoints to this directory
    #[arg(long, value_name = "DIR", conflicts_with = "resume")]
    pub(crate) checkpoint: Option<PathBuf>,

    /// Resume from the checkpoint in this directory, and keep writing checkpoints to it
    #[arg(long, value_name = "DIR")]
    pub(crate) resume: Option<PathBuf>,

    /// With --checkpoint: resume if the directory already contains a checkpoint
    #[arg(long, requires = "checkpoint")]
    pub(crate) or_resume: bool,

    /// Interval between checkpoints [default: 10m]
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    pub(crate) checkpoint_every: Option<Duration>,

    /// Stop when this process's checkpoints exceed this size, for example 20GB
    #[arg(long, value_name = "SIZE")]
    pub(crate) disk_limit: Option<ByteSize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum NetworkArg {
    /// Unbounded message loss, duplication and reordering
    Any,
    /// Limited by the configuration's bounds
    Bounded,
}

impl From<NetworkArg> for Network {
    fn from(network: NetworkArg) -> Network {
        match network {
            NetworkArg::Any => Network::Any,
            NetworkArg::Bounded => Network::Bounded,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DeliveriesArg {
    /// In any order
    Any,
    /// In rounds: all messages in flight, in any order, before those sent meanwhile; a smaller search
    Rounds,
}

impl From<DeliveriesArg> for Deliveries {
    fn from(deliveries: DeliveriesArg) -> Deliveries {
        match deliveries {
            DeliveriesArg::Any => Deliveries::Any,
            DeliveriesArg::Rounds => Deliveries::Rounds,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum DiskArg {
    /// At the end of each step
    Atomic,
    /// In later steps; a crash loses pending writes
    Queued,
}

impl From<DiskArg> for DiskMode {
    fn from(disk: DiskArg) -> DiskMode {
        match disk {
            DiskArg::Atomic => DiskMode::Atomic,
            DiskArg::Queued => DiskMode::Queued,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ApplyArg {
    /// In the step that commits them
    AtOnce,
    /// In steps of their own
    Separate,
}

impl From<ApplyArg> for ApplyMode {
    fn from(apply: ApplyArg) -> ApplyMode {
        match apply {
            ApplyArg::AtOnce => ApplyMode::AtOnce,
            ApplyArg::Separate => ApplyMode::Separate,
        }
    }
}

/// The values of `--strategy`, with their help.
const STRATEGIES: [(&str, Strategy, &str); 7] = [
    (
        "level",
        Strategy::Level,
        "Breadth-first, one level at a time: reports the depth and finds shortest counterexamples",
    ),
    ("bfs", Strategy::Bfs, "Stateright's breadth-first search"),
    ("dfs", Strategy::Dfs, "Stateright's depth-first search: fastest, and uses the least memory"),
    (
        "simulation",
        Strategy::Simulation,
        "Coverage-guided random runs for any bounds, for 30 s or until --time-limit; never reports HOLDS",
    ),
    ("exact", Strategy::Exact, "Over any network: visit every state, however many there are"),
    (
        "layered",
        Strategy::Layered,
        "Over any network: one term after the other, for up to 7 servers. The default for large bounds",
    ),
    ("merged", Strategy::Layered, "Another name for layered"),
];

fn strategies() -> impl TypedValueParser<Value = Strategy> {
    let values = STRATEGIES.map(|(name, _, help)| PossibleValue::new(name).help(help));
    PossibleValuesParser::new(values).try_map(|name| {
        STRATEGIES.iter().find(|it| it.0 == name).map(|it| it.1).ok_or("there is no such strategy")
    })
}
