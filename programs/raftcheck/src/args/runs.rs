//! The options of the commands that find and show runs: `ask`, `replay`, `step-through` and `trace`.

use std::path::{Path, PathBuf};

use raft_cli::json::JsonArgs;

use super::driver::DriverArgs;
use super::shared::{DiagramArgs, SearchArgs, TableArgs};

#[derive(Debug, clap::Args)]
pub(crate) struct AskArgs {
    /// Scenario names or paths to TOML files [default: all built-in scenarios]
    #[arg(value_name = "SCENARIO")]
    pub(crate) names: Vec<String>,

    /// Query a mutant (Raft with an injected bug) instead; see `raftcheck mutants --list`
    #[arg(long, value_name = "ID", conflicts_with = "show")]
    pub(crate) mutant: Option<String>,

    /// Show the runs that answer question N (starting at 1); requires a single scenario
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
    /// A trace, a driver script or a TLC counterexample; - reads standard input
    #[arg(value_name = "TRACE")]
    file: Option<PathBuf>,

    /// Alternative to TRACE, as in `raftgate conform`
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
    /// Trace, configuration or scenario to open [default: three servers]
    pub(crate) config: Option<String>,

    /// Scenario to open: a name or a path to a TOML file
    #[arg(long, value_name = "SCENARIO", conflicts_with = "config")]
    pub(crate) scenario: Option<String>,

    /// Address to listen on, without authentication; port 0 picks a free port
    #[arg(long, default_value = "127.0.0.1:3000")]
    pub(crate) address: std::net::SocketAddr,
}

#[derive(Debug, clap::Args)]
pub(crate) struct TraceArgs {
    /// Configuration to search
    pub(crate) config: String,

    /// Witness to reach; see `raftcheck list --properties`
    #[arg(long, value_name = "NAME")]
    pub(crate) witness: String,

    /// Write the run as a trace file
    #[arg(long, visible_alias = "save", value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,

    /// Disable symmetry reduction: treat states that differ only by a permutation of server ids as distinct
    #[arg(long)]
    pub(crate) no_symmetry: bool,

    #[command(flatten)]
    pub(crate) table: TableArgs,

    #[command(flatten)]
    pub(crate) diagrams: DiagramArgs,

    #[command(flatten)]
    pub(crate) search: SearchArgs,
}
