//! The options of `raftcheck steps` and `raftcheck prove`.

use std::path::PathBuf;
use std::time::Duration;

use clap::value_parser;
use raft_cli::json::JsonArgs;
use raft_cli::options::{ThreadsArgs, positive_duration};
use raft_steps::Scale;

use super::shards::ShardArgs;

const STEPS_EXAMPLES: &str = "\
Examples:
  raftcheck steps                         All slices: 13 s on two cores
  raftcheck steps follower --entries 5    One slice, with longer logs
  raftcheck steps --mutant CO-01          What a broken obligation looks like: Figure 8

specs/obligations.md has the obligations, and docs/steps.md the slices.";

/// The number of random states, if the user gives none.
const RANDOM_STATES: u64 = 50_000;

#[derive(Debug, clap::Args)]
#[command(before_help = STEPS_EXAMPLES)]
pub(crate) struct StepsArgs {
    /// Names of slices, or `random` [default: all]
    #[arg(value_name = "SLICE")]
    pub(crate) names: Vec<String>,

    /// The entries of the longest logs. Above the default, every slice grows by the difference
    #[arg(long, value_name = "N", default_value_t = Scale::DEFAULT.entries)]
    #[arg(value_parser = value_parser!(u64).range(1..=12))]
    pub(crate) entries: u64,

    /// The highest term, likewise
    #[arg(long, value_name = "N", default_value_t = Scale::DEFAULT.terms)]
    #[arg(value_parser = value_parser!(u64).range(1..=12))]
    pub(crate) terms: u64,

    /// The servers of the largest cluster, likewise
    #[arg(long, value_name = "N", default_value_t = Scale::DEFAULT.servers)]
    #[arg(value_parser = value_parser!(u64).range(2..=9))]
    pub(crate) servers: u64,

    /// The number of random states, which are larger and mix all features
    #[arg(long, value_name = "N", default_value_t = RANDOM_STATES)]
    pub(crate) random: u64,

    /// The seed of the random states
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    pub(crate) seed: u64,

    /// Check a mutant of raft-core instead; `raftcheck mutants --list` has them
    #[arg(long, value_name = "ID")]
    pub(crate) mutant: Option<String>,

    /// After a broken obligation, do not look for a run of a cluster with damage
    #[arg(long)]
    pub(crate) no_damage: bool,

    #[command(flatten)]
    pub(crate) threads: ThreadsArgs,

    /// Give up after this time, for example 90s or 10m; a number alone is seconds
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    pub(crate) time_limit: Option<Duration>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) part: ShardArgs,

    /// The folder for the trace of a run with damage [default: raftcheck-traces]
    #[arg(long, value_name = "DIR")]
    pub(crate) traces: Option<PathBuf>,
}

impl Default for StepsArgs {
    fn default() -> StepsArgs {
        StepsArgs {
            names: Vec::new(),
            entries: Scale::DEFAULT.entries,
            terms: Scale::DEFAULT.terms,
            servers: Scale::DEFAULT.servers,
            random: RANDOM_STATES,
            seed: 0,
            mutant: None,
            no_damage: false,
            threads: ThreadsArgs::default(),
            time_limit: None,
            json: JsonArgs::default(),
            part: ShardArgs::default(),
            traces: None,
        }
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct ProveArgs {
    /// The folder of the proof
    #[arg(long, value_name = "DIR", default_value = "specs/proof")]
    pub(crate) proof: PathBuf,

    /// Lean's build tool
    #[arg(long, value_name = "PROGRAM", default_value = "lake")]
    pub(crate) lake: PathBuf,

    /// Give up after this time, for example 90s or 10m; a number alone is seconds
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = positive_duration)]
    pub(crate) time_limit: Duration,
}
