//! The style of the Raft, and its bug.

use std::num::NonZeroUsize;

use crate::bug::Bug;
use crate::job::Kinds;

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
    /// The leader pipelines until an append is refused, with at most so many entries under way to a follower.
    #[arg(long, value_name = "N", conflicts_with = "pipeline")]
    pub window: Option<NonZeroUsize>,
    /// A successor campaigns only if it has stored the whole log of its leader.
    #[arg(long)]
    pub checked_transfer: bool,
    /// A snapshot has a second file. A start rebuilds that if a crash has lost it.
    #[arg(long)]
    pub index_file: bool,
    /// A leader applies committed entries that it has not stored yet.
    #[arg(long)]
    pub apply_unstored: bool,

    /// Offer these kinds of jobs, with commas between them, or "all".
    ///
    /// write: the log and the snapshot go to the disk. report: the Raft learns that a write has ended. evict: stored entries
    /// leave the memory. apply: the state machine runs. snapshot: one is saved or loaded. send: the leader reads for a follower.
    #[arg(long, value_name = "KINDS", default_value = "", hide_default_value = true)]
    pub jobs: Kinds,
    /// Offer errors. A server goes on after it fails to write a vote or uncommitted entries, or to save or load a
    /// snapshot. It stops at all others.
    #[arg(long)]
    pub errors: bool,
    /// Offer servers that start outside the cluster.
    #[arg(long)]
    pub joining: bool,
    /// Offer the outcomes of proposals, and retries that count once.
    #[arg(long)]
    pub clients: bool,
    /// Offer requests at any server. A follower asks its leader for the index of a read, and refuses the rest.
    #[arg(long)]
    pub any_server: bool,
    /// Offer a clock.
    #[arg(long)]
    pub clock: bool,
    /// A leader answers reads by a lease while it has one.
    #[arg(long, requires_all = ["clock", "pre_vote"])]
    pub lease: bool,
}
