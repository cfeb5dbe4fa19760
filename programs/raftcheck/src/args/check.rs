//! The options of `raftcheck check`.

use std::path::PathBuf;
use std::time::Duration;

use bytesize::ByteSize;
use clap::ValueEnum;
use raft_cli::json::JsonArgs;
use raft_cli::options::positive_duration;
use raft_view::verdict::Network;

use super::driver::{BoundsArgs, DriverArgs};
use super::shared::{SearchArgs, TierArg};
use crate::junit::JunitArgs;

const EXAMPLES: &str = "\
Examples:
  raftcheck check --driver ./my-driver --commands 0   Your own Raft: elections only
  raftcheck check --driver ./my-driver --reads 1      Your own Raft: with a command and a read
  raftcheck check election-3 my.toml                  raft-core, in two configurations";

const ONLY_CONFIGURATIONS: &str = "Configurations of raft-core (docs/configurations.md)";

// The help has the headings in the order of these fields.
#[derive(Debug, Default, clap::Args)]
#[command(before_help = EXAMPLES)]
pub(crate) struct CheckArgs {
    /// Names of configurations, or paths of TOML files [default: the default configurations]
    #[arg(value_name = "CONFIG")]
    pub(crate) names: Vec<String>,

    #[command(flatten)]
    pub(crate) driver: DriverArgs,

    #[command(flatten)]
    pub(crate) bounds: BoundsArgs,

    #[command(flatten, next_help_heading = "Every check")]
    pub(crate) search: SearchArgs,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) junit: JunitArgs,

    /// The folder for the traces of violations [default: raftcheck-traces]
    #[arg(long, value_name = "DIR")]
    pub(crate) traces: Option<PathBuf>,

    /// Turn symmetry reduction off: count states that differ by a renaming of the servers separately
    #[arg(long)]
    pub(crate) no_symmetry: bool,

    /// All configurations of this tier; smoke is the default configurations
    #[arg(long, value_name = "TIER", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) tier: Option<TierArg>,

    /// The network between the servers [default: the one that the configuration names]
    #[arg(long, value_enum, help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) network: Option<NetworkArg>,

    /// The search order over a bounded network [default: dfs]. After a violation, a second search in
    /// level order finds a shortest run
    #[arg(long, value_enum, help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) strategy: Option<StrategyArg>,

    /// The seed of the random runs of --strategy simulation [default: 0]
    #[arg(long, value_name = "SEED", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) seed: Option<u64>,

    /// Compare counts, rules and local transitions with a baseline, for example specs/baseline.toml
    #[arg(long, value_name = "FILE", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) baseline: Option<PathBuf>,

    /// Write every local transition to a new file, one on each line, to compare two versions of Raft
    #[arg(long, value_name = "FILE", help_heading = ONLY_CONFIGURATIONS)]
    pub(crate) transitions: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) scale: ScaleArgs,
}

/// The options for a search that is long, or too large for one machine.
#[derive(Debug, Default, Clone, clap::Args)]
#[command(next_help_heading = "Long searches: a driver, or one configuration over any network")]
pub(crate) struct ScaleArgs {
    /// Write checkpoints to this folder
    #[arg(long, value_name = "DIR", conflicts_with = "resume")]
    pub(crate) checkpoint: Option<PathBuf>,

    /// Continue from the checkpoint in this folder, and write further checkpoints to it
    #[arg(long, value_name = "DIR")]
    pub(crate) resume: Option<PathBuf>,

    /// With --checkpoint: continue from the checkpoint in the folder, if there is one
    #[arg(long, requires = "checkpoint")]
    pub(crate) or_resume: bool,

    /// The time between two checkpoints [default: 10m]
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    pub(crate) checkpoint_every: Option<Duration>,

    /// Give up when the checkpoints of this process take more than this, for example 20GB
    #[arg(long, value_name = "SIZE")]
    pub(crate) disk_limit: Option<ByteSize>,

    /// Share the search of a configuration among processes: a file with one host:port for each
    #[arg(long, value_name = "FILE", requires = "process")]
    pub(crate) hosts: Option<PathBuf>,

    /// The position of this process among the hosts, counted from 0
    #[arg(long, value_name = "I", requires = "hosts")]
    pub(crate) process: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum NetworkArg {
    /// Messages are lost, repeated and reordered without bounds
    Any,
    /// As the bounds of the configuration say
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

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum StrategyArg {
    /// Breadth-first, one level at a time: reports the depth, and finds shortest runs
    Level,
    /// Stateright's breadth-first search
    Bfs,
    /// Stateright's depth-first search: least time and memory
    #[default]
    Dfs,
    /// Stateright's random runs, for 10 s unless --time-limit says otherwise; never HOLDS
    Simulation,
}
