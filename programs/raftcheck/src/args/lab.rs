//! The options of the commands for solutions of the lab: `lab` and `columns`.

use std::path::PathBuf;
use std::time::Duration;

use bytesize::ByteSize;
use raft_cli::options::{ThreadsArgs, positive_duration};

use super::shards::ShardArgs;
use super::shared::TableArgs;

#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("files").multiple(true))]
pub(crate) struct LabArgs {
    /// A checkout of MIT's labs or TinyKV, its Raft or key/value package, or a directory of several of these. It is not
    /// modified. The code runs with your permissions, as with `go test`. Requires Go 1.27
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,

    /// Directory with the course's unmodified starter code. DIR then holds one student's submitted files, or one
    /// directory per student; each submission is overlaid on a temporary copy of COURSE
    #[arg(long, value_name = "COURSE")]
    pub(crate) skeleton: Option<PathBuf>,

    /// Check only these stages of the Raft lab: 3A, 3B, 3C, 3D [default: all that are implemented]
    #[arg(long, value_delimiter = ',')]
    pub(crate) stage: Vec<raft_course::Stage>,

    /// Also run Go's data race detector
    #[arg(long)]
    pub(crate) race: bool,

    /// Write the counterexample to a new file as a Go test
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) write_test: Option<PathBuf>,

    /// Write the counterexample to a new file as a log for `raftcheck columns`
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) write_log: Option<PathBuf>,

    /// Write the results to a new HTML file
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) html: Option<PathBuf>,

    /// Time limit per solution, for example 20s or 10m
    #[arg(long, value_name = "TIME", value_parser = positive_duration, default_value = "50s")]
    pub(crate) time_limit: Duration,

    /// Memory limit for each process of a solution
    #[arg(long, value_name = "SIZE", default_value = "2GiB")]
    pub(crate) memory_limit: ByteSize,

    #[command(flatten)]
    pub(crate) threads: ThreadsArgs,

    #[command(flatten)]
    pub(crate) table: TableArgs,

    /// Write the results to a new JSON file; with -, JSON goes to standard output and text to standard error
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) json: Option<PathBuf>,

    /// Overwrite existing files
    #[arg(long, requires = "files")]
    pub(crate) force: bool,

    #[command(flatten)]
    pub(crate) part: ShardArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ColumnsArgs {
    /// Log file with lines such as `001234 VOTE S1 asks for votes`; - reads standard input
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,

    /// Show only these topics, for example vote,lead
    #[arg(long, value_delimiter = ',', value_name = "TOPICS")]
    pub(crate) topic: Vec<String>,

    /// Hide these topics
    #[arg(long, value_delimiter = ',', value_name = "TOPICS")]
    pub(crate) not_topic: Vec<String>,

    /// Show only these servers, for example 0,2
    #[arg(long, value_delimiter = ',', value_name = "SERVERS")]
    pub(crate) only: Vec<usize>,

    /// Text that directly precedes the server number in each line, for example me= [default: auto-detect]
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub(crate) server_after: Option<String>,

    #[command(flatten)]
    pub(crate) table: TableArgs,
}
