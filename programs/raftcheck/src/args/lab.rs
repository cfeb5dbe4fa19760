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
    /// The folder of MIT's labs or of TinyKV, its package for Raft or for the key/value lab, or a
    /// folder of such folders. Nothing is written there. The code runs with your rights, as in
    /// `go test`; it needs Go 1.25
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,

    /// The course's folder as it was handed out. DIR then has the files that a student has handed
    /// in, or a folder for each student; they are laid over a temporary copy of COURSE
    #[arg(long, value_name = "COURSE")]
    pub(crate) skeleton: Option<PathBuf>,

    /// Check only these stages of the Raft lab: 3A, 3B, 3C, 3D [default: all that is written]
    #[arg(long, value_delimiter = ',')]
    pub(crate) stage: Vec<raft_course::Stage>,

    /// Look for data races as well, with Go's race detector
    #[arg(long)]
    pub(crate) race: bool,

    /// Write the run that breaks the solution to a new file, as a Go test
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) write_test: Option<PathBuf>,

    /// Write that run to a new file, as a log for `raftcheck columns`
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) write_log: Option<PathBuf>,

    /// Write the results to a new file, as an HTML page
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) html: Option<PathBuf>,

    /// How long each solution is checked, for example 20s or 10m
    #[arg(long, value_name = "TIME", value_parser = positive_duration, default_value = "50s")]
    pub(crate) time_limit: Duration,

    /// The memory that each process of a solution may use
    #[arg(long, value_name = "SIZE", default_value = "2GiB")]
    pub(crate) memory_limit: ByteSize,

    #[command(flatten)]
    pub(crate) threads: ThreadsArgs,

    #[command(flatten)]
    pub(crate) table: TableArgs,

    /// Write the results to a new file, as JSON; - is standard output, and the text goes to standard
    /// error then
    #[arg(long, value_name = "FILE", group = "files")]
    pub(crate) json: Option<PathBuf>,

    /// Overwrite the files that exist
    #[arg(long, requires = "files")]
    pub(crate) force: bool,

    #[command(flatten)]
    pub(crate) part: ShardArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ColumnsArgs {
    /// Lines such as `001234 VOTE S1 asks for votes`; - is standard input
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,

    /// Only these topics, as in vote,lead
    #[arg(long, value_delimiter = ',', value_name = "TOPICS")]
    pub(crate) topic: Vec<String>,

    /// None of these topics
    #[arg(long, value_delimiter = ',', value_name = "TOPICS")]
    pub(crate) not_topic: Vec<String>,

    /// Only these servers, as in 0,2
    #[arg(long, value_delimiter = ',', value_name = "SERVERS")]
    pub(crate) only: Vec<usize>,

    /// The text directly before the number of a line's server, as in me= [default: a guess]
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub(crate) server_after: Option<String>,

    #[command(flatten)]
    pub(crate) table: TableArgs,
}
