//! The options of `hunt`.

use std::path::PathBuf;
use std::time::Duration;

use raft_cli::json::JsonArgs;
use raft_cli::options::{ThreadsArgs, positive_duration};

use super::shards::ShardArgs;
use crate::failure::Failure;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Exit codes: 0 nothing new was found, 1 something was, 2 wrong usage or driver, 5 vacuous,
6 interrupted, or next to nothing was tried.
docs/hunt.md is the manual; `raftcheck init` writes a copy.")]
pub(crate) struct HuntArgs {
    /// A shell command that runs servers of your Raft, and speaks docs/driver-protocol.md
    #[arg(value_name = "DRIVER", required_unless_present = "named_driver")]
    driver: Option<String>,

    /// The words of a command without quotes
    #[arg(hide = true, trailing_var_arg = true)]
    unquoted: Vec<String>,

    /// The same as DRIVER, as `check` and `replay` take it
    #[arg(long = "driver", value_name = "COMMAND")]
    named_driver: Option<String>,

    /// The time for the hunt after the drivers have started, for example 90s or 10m; a number alone is seconds
    #[arg(long, alias = "time-limit", value_name = "TIME", value_parser = positive_duration, default_value = "60s")]
    pub(crate) time: Duration,

    /// Repeat the runs of an earlier hunt with as many threads [default: a new seed]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,

    /// End as soon as one finding is explained
    #[arg(long)]
    pub(crate) first: bool,

    /// A file with the names of findings that do not count, one in each line
    #[arg(long, value_name = "FILE")]
    pub(crate) known: Option<PathBuf>,

    /// Begin all runs at the end of this script or trace
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<PathBuf>,

    /// The sizes of the clusters, for example 3,5 [default: 1 to 5]
    #[arg(long, value_name = "N", value_delimiter = ',', conflicts_with = "from", value_parser = clap::value_parser!(u64).range(1..=5))]
    pub(crate) servers: Vec<u64>,

    /// The folder for the runs of findings; those in it are taken first [default: raftcheck-traces]
    #[arg(long, value_name = "DIR")]
    pub(crate) traces: Option<PathBuf>,

    /// The time that the driver has for one answer
    #[arg(long, value_name = "TIME", value_parser = positive_duration, default_value = "10s")]
    pub(crate) driver_timeout: Duration,

    #[command(flatten)]
    pub(crate) threads: ThreadsArgs,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) part: ShardArgs,
}

impl HuntArgs {
    /// Returns the command of the driver.
    pub(crate) fn driver(&self) -> Result<&str, Failure> {
        let words = self.named_driver.iter().chain(&self.driver).chain(&self.unquoted);
        match &words.map(String::as_str).collect::<Vec<_>>()[..] {
            [command] => Ok(command),
            words => Err(Failure::UnquotedDriver { words: words.join(" ") }),
        }
    }
}
