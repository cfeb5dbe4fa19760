//! The options of the commands that list, accept, test and measure the suite of configurations: `bless`, `list`,
//! `coverage`, `mutants` and `bench`.

use std::path::PathBuf;

use clap::ValueEnum;
use raft_cli::json::JsonArgs;

use super::shared::{SearchArgs, TierArg};
use crate::measurement::Engine;

#[derive(Debug, clap::Args)]
pub(crate) struct BlessArgs {
    /// Configuration names or paths to TOML files [default: all that the baseline has, and the default ones]
    #[arg(value_name = "CONFIG")]
    pub(crate) names: Vec<String>,

    /// Use all configurations in this tier; smoke selects the default configurations
    #[arg(long, value_name = "TIER")]
    pub(crate) tier: Option<TierArg>,

    /// Baseline file to update
    #[arg(long, value_name = "FILE", default_value = "specs/baseline.toml")]
    pub(crate) baseline: PathBuf,

    #[command(flatten)]
    pub(crate) search: SearchArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// List only the configurations in this tier; smoke selects the default configurations
    #[arg(long, value_name = "TIER")]
    pub(crate) tier: Option<TierArg>,

    /// List the properties and their witnesses (vacuity checks) instead
    #[arg(long, conflicts_with = "tier")]
    pub(crate) properties: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CoverageArgs {
    /// Baseline file, as written by `raftcheck bless`
    #[arg(long, value_name = "FILE", default_value = "specs/baseline.toml")]
    pub(crate) baseline: PathBuf,

    /// Write the rule map, which traces the paper's rules to code and checks; overwrites the file
    #[arg(long, value_name = "FILE")]
    pub(crate) write: Option<PathBuf>,

    /// Check that this rule map is up to date
    #[arg(long, value_name = "FILE")]
    pub(crate) check: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MutantArgs {
    /// Mutants to run, for example EL-04 or commit-own-term-only [default: all]
    pub(crate) ids: Vec<String>,

    /// Show a counterexample for each named mutant
    #[arg(long, requires = "ids")]
    pub(crate) show: bool,

    /// List the mutants instead of running them
    #[arg(long, exclusive = true)]
    pub(crate) list: bool,

    /// Test the mutants with `raftcheck steps` only; --write and --check then apply to that part of the kill matrix
    #[arg(long, conflicts_with_all = ["show", "tier", "time_limit", "memory_limit", "json"])]
    pub(crate) steps: bool,

    /// Test the mutants on the default configurations only
    #[arg(long, value_name = "TIER")]
    pub(crate) tier: Option<SmokeArg>,

    /// Write the kill matrix (which check finds which mutant); overwrites the file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["ids", "tier"])]
    pub(crate) write: Option<PathBuf>,

    /// Check that this kill matrix is up to date for the default configurations
    #[arg(long, value_name = "FILE", conflicts_with = "ids")]
    pub(crate) check: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) search: SearchArgs,
}

/// The only value of `mutants --tier`. Without the option, each mutant is tried on all its configurations.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum SmokeArg {
    Smoke,
}

#[derive(Debug, clap::Args)]
pub(crate) struct BenchArgs {
    /// Configuration names or paths to TOML files [default: election-3 and snapshot-3]
    #[arg(value_name = "CONFIG")]
    pub(crate) names: Vec<String>,

    /// Write the results table as a Markdown page; overwrites the file
    #[arg(long, value_name = "FILE")]
    pub(crate) write: Option<PathBuf>,

    /// Write an SVG plot of states over time; overwrites the file
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,

    /// Measure only this engine, on one configuration, and print the numbers as JSON
    #[arg(long, hide = true, conflicts_with_all = ["write", "svg", "json"])]
    pub(crate) engine: Option<Engine>,

    /// The threads of that engine
    #[arg(long, hide = true, requires = "engine")]
    pub(crate) threads: Option<usize>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}
