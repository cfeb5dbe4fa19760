//! The options of the commands that list, accept, test and measure the suite of configurations: `bless`, `list`,
//! `coverage`, `mutants` and `bench`.

use std::path::PathBuf;

use clap::ValueEnum;
use raft_cli::json::JsonArgs;
use serde::{Deserialize, Serialize};

use super::shared::{SearchArgs, TierArg};

#[derive(Debug, clap::Args)]
pub(crate) struct BlessArgs {
    /// Names of configurations, or paths of TOML files [default: the default configurations]
    #[arg(value_name = "CONFIG")]
    pub(crate) names: Vec<String>,

    /// All configurations of this tier; smoke is the default configurations
    #[arg(long, value_name = "TIER")]
    pub(crate) tier: Option<TierArg>,

    /// The baseline
    #[arg(long, value_name = "FILE", default_value = "specs/baseline.toml")]
    pub(crate) baseline: PathBuf,

    #[command(flatten)]
    pub(crate) search: SearchArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// Only the configurations of this tier; smoke is the default configurations
    #[arg(long, value_name = "TIER")]
    pub(crate) tier: Option<TierArg>,

    /// List the properties and their witnesses instead
    #[arg(long, conflicts_with = "tier")]
    pub(crate) properties: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CoverageArgs {
    /// The baseline, which `raftcheck bless` writes
    #[arg(long, value_name = "FILE", default_value = "specs/baseline.toml")]
    pub(crate) baseline: PathBuf,

    /// Write the rule map; overwrites the file
    #[arg(long, value_name = "FILE")]
    pub(crate) write: Option<PathBuf>,

    /// Compare with a rule map
    #[arg(long, value_name = "FILE")]
    pub(crate) check: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MutantArgs {
    /// Which mutants, for example EL-04 or commit-own-term-only [default: all]
    pub(crate) ids: Vec<String>,

    /// Show the run in which each of the named mutants breaks something
    #[arg(long, requires = "ids")]
    pub(crate) show: bool,

    /// List the mutants instead of running them
    #[arg(long, exclusive = true)]
    pub(crate) list: bool,

    /// Try the mutants by `raftcheck steps` alone; --write and --check are then about that part of the
    /// kill matrix
    #[arg(long, conflicts_with_all = ["show", "tier", "time_limit", "memory_limit", "json"])]
    pub(crate) steps: bool,

    /// Try the mutants only on the default configurations
    #[arg(long, value_name = "TIER")]
    pub(crate) tier: Option<SmokeArg>,

    /// Write the kill matrix; overwrites the file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["ids", "tier"])]
    pub(crate) write: Option<PathBuf>,

    /// Compare with the part of a kill matrix that is about the default configurations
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
    /// Names of configurations, or paths of TOML files [default: election-3 and snapshot-3]
    #[arg(value_name = "CONFIG")]
    pub(crate) names: Vec<String>,

    /// Write a page with the table; overwrites the file
    #[arg(long, value_name = "FILE")]
    pub(crate) write: Option<PathBuf>,

    /// Write a plot of the states over time as SVG; overwrites the file
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,

    /// Measure only this engine, on one configuration, and print the numbers as JSON
    #[arg(long, value_enum, hide = true, conflicts_with_all = ["write", "svg", "json"])]
    pub(crate) engine: Option<EngineArg>,

    /// The threads of that engine
    #[arg(long, hide = true, requires = "engine")]
    pub(crate) threads: Option<usize>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// The ways to explore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum EngineArg {
    Any,
    Level,
    Dfs,
    Bfs,
}

impl EngineArg {
    /// Returns its name on the command line.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            EngineArg::Any => "any",
            EngineArg::Level => "level",
            EngineArg::Dfs => "dfs",
            EngineArg::Bfs => "bfs",
        }
    }

    /// Returns its name in tables.
    pub(crate) const fn title(self) -> &'static str {
        match self {
            EngineArg::Any => "any network",
            EngineArg::Level => "bounded, level order",
            EngineArg::Dfs => "bounded, stateright DFS",
            EngineArg::Bfs => "bounded, stateright BFS",
        }
    }
}
