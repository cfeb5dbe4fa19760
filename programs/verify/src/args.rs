//! The command line of `cargo verify`. Both stages, the check of single-server transitions and the check of whole
//! clusters, parse the same arguments.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use raft_cli::json::JsonArgs;
use raft_cli::options::ThreadsArgs;

/// The name of this command, as printed in usage text and hints.
pub const PROGRAM: &str = "cargo verify";

const EXIT_CODES: &str = "\
Exit codes: 0 everything holds, 1 a violation, 2 a usage error, 4 behaviour differs from the baseline,
5 vacuous, 6 incomplete, 7 a wrong step without harm, 101 the code does not compile. With --conform,
3 the node differs. The tutorials are docs/verifying-a-change.md and docs/trying-a-variant.md.";

/// Verify raft-core as it is in this clone: single-server transitions, stored regression traces, then small clusters
#[derive(Debug, Parser)]
#[command(name = "verify", bin_name = PROGRAM, after_help = EXIT_CODES, args_conflicts_with_subcommands = true)]
pub struct Args {
    /// Check only these configurations: paths of TOML files, or names of built-in ones
    #[arg(value_name = "CONFIG", conflicts_with = "quick")]
    pub names: Vec<String>,

    /// If the configurations hold, replay them on the production node, as `cargo gate conform` does
    #[arg(long, requires = "names")]
    pub conform: bool,

    /// Explore only five small configurations, and stop at a faulty transition without seeking a cluster counterexample
    #[arg(long)]
    pub quick: bool,

    /// Show each search with its engine and counts, every property, and the rules that a wrong step evaluates
    #[arg(long, short)]
    pub verbose: bool,

    #[command(flatten)]
    pub threads: ThreadsArgs,

    #[command(subcommand)]
    pub command: Option<Command>,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Explore one small cluster under stateright, for the five properties of the paper's Figure 3
    #[command(name = "figure-3")]
    Figure3(Figure3Args),
    /// Accept the current behaviour of raft-core: update the baseline, golden files, pinned counts and generated pages
    Bless {
        /// Update only the baseline of these configurations
        #[arg(value_name = "CONFIG")]
        names: Vec<String>,
    },
    /// Keep a counterexample as a regression test
    Keep(KeepArgs),
}

#[derive(Debug, clap::Args)]
pub struct Figure3Args {
    /// Show every property with its witness, and the statistics of the search
    #[arg(long, short)]
    pub verbose: bool,

    #[command(flatten)]
    pub threads: ThreadsArgs,

    #[command(flatten)]
    pub json: JsonArgs,
}

#[derive(Debug, clap::Args)]
pub struct KeepArgs {
    /// A trace that a check of raft-core has saved; - reads standard input
    #[arg(value_name = "TRACE")]
    pub trace: PathBuf,

    /// File name for the regression trace, without an extension [default: the name of the given trace]
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
}

/// The environment variable through which the first stage of `cargo verify` tells the second where it found a faulty
/// single-server transition. The value is the name of a slice (a group of the checked transitions), or empty if every
/// transition passed.
pub const WRONG_SLICE: &str = "RAFT_VERIFY_WRONG_SLICE";

/// The environment variable through which the first stage passes the hashes of the steps' outputs to the second, as JSON.
pub const OUTPUT_HASHES: &str = "RAFT_VERIFY_OUTPUT_HASHES";
