//! The options for work that several machines share.

use std::path::PathBuf;

use raft_cli::json::JsonArgs;
use raft_support::shard::Shard;

use crate::junit::JunitArgs;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct ShardArgs {
    /// Run only shard I of N, for example 1/4; `raftcheck merge` combines the shards' --json files
    #[arg(long, value_name = "I/N")]
    pub(crate) shard: Option<Shard>,

    #[command(flatten)]
    pub(crate) junit: JunitArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MergeArgs {
    /// The --json files of all shards; - reads standard input
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<PathBuf>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,

    #[command(flatten)]
    pub(crate) junit: JunitArgs,
}
