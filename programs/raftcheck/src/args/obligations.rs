//! The options of `raftcheck steps` and `raftcheck prove`.

use std::path::PathBuf;
use std::time::Duration;

use clap::value_parser;
use raft_cli::json::JsonArgs;
use raft_cli::options::{ThreadsArgs, positive_duration};
use raft_steps::Scale;
use raft_verify::steps::RANDOM_STATES;

use super::shards::ShardArgs;

const STEPS_EXAMPLES: &str = "\
Examples:
  raftcheck steps                         All slices
  raftcheck steps follower --entries 5    One slice, with longer logs
  raftcheck steps --mutant CO-01          Show a violated obligation: the bug of Figure 8

specs/obligations.md describes the obligations, and docs/steps.md the slices.";

#[derive(Debug, clap::Args)]
#[command(before_help = STEPS_EXAMPLES)]
pub(crate) struct StepsArgs {
    /// Slices to check (exhaustively enumerated sets of states and inputs), or `random` [default: all]
    #[arg(value_name = "SLICE")]
    pub(crate) names: Vec<String>,

    /// Maximum log length. Above the default, every slice grows by the difference
    #[arg(long, value_name = "N", default_value_t = Scale::DEFAULT.entries)]
    #[arg(value_parser = value_parser!(u64).range(1..=12))]
    pub(crate) entries: u64,

    /// Maximum term; scales the slices like --entries
    #[arg(long, value_name = "N", default_value_t = Scale::DEFAULT.terms)]
    #[arg(value_parser = value_parser!(u64).range(1..=12))]
    pub(crate) terms: u64,

    /// Maximum cluster size; scales the slices like --entries
    #[arg(long, value_name = "N", default_value_t = Scale::DEFAULT.servers)]
    #[arg(value_parser = value_parser!(u64).range(2..=9))]
    pub(crate) servers: u64,

    /// Number of random states, which are larger and combine all features
    #[arg(long, value_name = "N", default_value_t = RANDOM_STATES)]
    pub(crate) random: u64,

    /// Seed for the random states
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    pub(crate) seed: u64,

    /// Check a mutant (raft-core with an injected bug) instead; see `raftcheck mutants --list`
    #[arg(long, value_name = "ID")]
    pub(crate) mutant: Option<String>,

    /// If an obligation is violated, skip the search for a cluster-level counterexample
    #[arg(long)]
    pub(crate) no_damage: bool,

    #[command(flatten)]
    pub(crate) threads: ThreadsArgs,

    /// Stop after this time, for example 90s or 10m; a bare number means seconds
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    pub(crate) time_limit: Option<Duration>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) part: ShardArgs,

    /// Directory for the trace of a cluster-level counterexample [default: raftcheck-traces]
    #[arg(long, value_name = "DIR")]
    pub(crate) traces: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ProveArgs {
    /// Directory of the Lean proof
    #[arg(long, value_name = "DIR", default_value = "specs/proof")]
    pub(crate) proof: PathBuf,

    /// If the proof holds, record its sources in specs/checked-sources.txt, so that `cargo verify` may claim it
    #[arg(long, conflicts_with = "proof")]
    pub(crate) record: bool,

    /// Path to Lake, Lean's build tool
    #[arg(long, value_name = "PROGRAM", default_value = "lake")]
    pub(crate) lake: PathBuf,

    /// Stop after this time, for example 90s or 10m; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = positive_duration)]
    pub(crate) time_limit: Duration,
}
