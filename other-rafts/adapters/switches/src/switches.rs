//! The style of the Raft, and its bug.

use std::num::NonZeroUsize;

use crate::bug::Bug;

/// Runs servers of a small Raft for `raftcheck check --driver`. It is correct unless it is given a bug.
#[derive(Clone, Copy, Debug, Default, clap::Parser)]
#[command(name = "switches-driver")]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Switches {
    /// The mistake that every server makes.
    #[arg(long, value_name = "NAME")]
    pub bug: Option<Bug>,
    /// The most entries in one append; no limit by default.
    #[arg(long, value_name = "N")]
    pub batch: Option<NonZeroUsize>,
    /// A follower that refuses an append says where the leader should try again.
    #[arg(long)]
    pub hints: bool,
    /// A new leader appends no blank entry, so reads and changes of the members wait for a command to commit.
    #[arg(long)]
    pub no_blank: bool,
    /// Once a follower has acknowledged an entry, the leader raises its next index when it sends.
    #[arg(long)]
    pub pipeline: bool,
    /// The voters change by joint consensus, instead of one at a time.
    #[arg(long)]
    pub joint: bool,
    /// Pre-vote with check quorum: a server that hears a leader helps no candidate.
    #[arg(long)]
    pub pre_vote: bool,
}
