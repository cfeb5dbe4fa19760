//! The options of the commands that find and show runs: `ask`, `replay`, `step-through` and `trace`.

use std::path::{Path, PathBuf};

use raft_cli::json::JsonArgs;

use super::driver::DriverArgs;
use super::shared::{DiagramArgs, SearchArgs, TableArgs};

#[derive(Debug, clap::Args)]
pub(crate) struct AskArgs {
    /// Names of scenarios, or paths of TOML files [default: all built-in scenarios]
    #[arg(value_name = "SCENARIO")]
    pub(crate) names: Vec<String>,

    /// Ask about Raft with a mistake: a mutant of `raftcheck mutants --list`
    #[arg(long, value_name = "ID", conflicts_with = "show")]
    pub(crate) mutant: Option<String>,

    /// Show the runs that decide question N, counted from 1; needs a single scenario
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) show: Option<u16>,

    #[command(flatten)]
    pub(crate) table: TableArgs,

    #[command(flatten)]
    pub(crate) search: SearchArgs,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// The trace that a command reads, as an argument or as an option.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct TraceFile {
    /// The trace, a script for a driver, or a counterexample of TLC; - is standard input
    #[arg(value_name = "TRACE")]
    file: Option<PathBuf>,

    /// The same, as `raftgate conform` takes it
    #[arg(long, value_name = "TRACE")]
    trace: Option<PathBuf>,
}

impl TraceFile {
    pub(crate) fn path(&self) -> &Path {
        self.trace.as_deref().or(self.file.as_deref()).unwrap_or(Path::new(""))
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct ReplayArgs {
    #[command(flatten)]
    pub(crate) trace: TraceFile,

    #[command(flatten)]
    pub(crate) table: TableArgs,

    #[command(flatten)]
    pub(crate) diagrams: DiagramArgs,

    #[command(flatten)]
    pub(crate) driver: DriverArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct StepThroughArgs {
    /// The configuration or the scenario to begin with [default: election-3]
    pub(crate) config: Option<String>,

    /// The scenario to begin with: its name, or the path of a TOML file
    #[arg(long, value_name = "SCENARIO", conflicts_with = "config")]
    pub(crate) scenario: Option<String>,

    /// Where to serve. Whoever can reach the address can use the page; port 0 takes a free one
    #[arg(long, default_value = "127.0.0.1:3000")]
    pub(crate) address: std::net::SocketAddr,
}

#[derive(Debug, clap::Args)]
pub(crate) struct TraceArgs {
    /// The configuration
    pub(crate) config: String,

    /// The witness to reach; `raftcheck list --properties` names them
    #[arg(long, value_name = "NAME")]
    pub(crate) witness: String,

    /// Write the run as a trace file
    #[arg(long, visible_alias = "save", value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,

    /// Turn symmetry reduction off: count states that differ by a renaming of the servers separately
    #[arg(long)]
    pub(crate) no_symmetry: bool,

    #[command(flatten)]
    pub(crate) table: TableArgs,

    #[command(flatten)]
    pub(crate) diagrams: DiagramArgs,

    #[command(flatten)]
    pub(crate) search: SearchArgs,
}
