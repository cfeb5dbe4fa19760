//! The part of a health report that the replica uses: fitness to lead, backlog and free space.

use std::time::Duration;

use raft_core::Index;
use serde::{Deserialize, Serialize};

use crate::types::Space;

/// How well a server could lead, from worst to best.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Fitness {
    /// It could answer no client for now.
    Unable,
    /// It leaves the leadership to others.
    Drains,
    /// It has to catch up first.
    Behind,
    /// It would refuse commands that make the state grow.
    ShortOfSpace,
    #[default]
    Fit,
}

/// The health of a server. The caller of a [`Replica`](crate::decisions::replica::Replica) carries it to the other servers
/// several times a second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerHealth {
    pub(crate) fitness: Fitness,
    pub(crate) applied: Index,
    /// The size of the entries that it knows to be committed and has not applied.
    pub(crate) backlog_bytes: u64,
    pub(crate) refuses_entries: bool,
    pub(crate) takes_snapshot: bool,
    /// The space on its disk, and an index that it had applied before that was measured.
    pub(crate) space: Option<(Space, Index)>,
    // A health report carries the other fields at places of their own.
    #[serde(skip)]
    pub(crate) log: LogHealth,
    #[serde(skip)]
    pub(crate) pace: PaceHealth,
    #[serde(skip)]
    pub(crate) speed: SpeedHealth,
    #[serde(skip)]
    pub(crate) commits: CommitHealth,
}

/// The progress of a leader's commits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitHealth {
    pub(crate) index: Index,
    /// Whether they depend on a follower that lags, and keep to its speed.
    pub(crate) are_paced: bool,
    /// The part of the time of a commit that is spent in the network.
    pub(crate) round_trip: Duration,
}

/// How fast a server works.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SpeedHealth {
    /// Always true. Release 0.7.0 ignores the other fields without it.
    pub(crate) is_known: bool,
    pub(crate) disk: JobHealth,
    pub(crate) machine: JobHealth,
    /// Whether its term or vote is not durable yet.
    pub(crate) syncs_vote: bool,
    /// The end of its log, durable or not.
    pub(crate) received: Index,
    /// The part of a command's latency that does not depend on the load, if it leads.
    pub(crate) base_latency: Duration,
    /// How long its latest snapshot has blocked its state machine.
    pub(crate) snapshot_pause: Option<Duration>,
}

impl SpeedHealth {
    /// Returns the mean time to write a batch and to apply one.
    pub(crate) fn latency(&self) -> Duration {
        self.disk.per_job.saturating_add(self.machine.per_job)
    }
}

/// The times of a disk's writes, or of a state machine's batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JobHealth {
    /// The time of the last job, or of the running one if that is longer already.
    pub(crate) latest: Duration,
    /// The time that even the smallest job takes.
    pub(crate) overhead: Duration,
    /// The means over the last second that had any jobs.
    pub(crate) per_job: Duration,
    pub(crate) per_entry: Duration,
    /// The time of a job, if that needs an operator.
    pub(crate) alarm: Option<Duration>,
}

/// How a server's log and its snapshots keep up with each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PaceHealth {
    /// The rate of snapshots that its log needs, in bytes per second.
    pub(crate) needed_rate: u64,
    /// How full its log is without what it could compact, in thousandths. It is 0 while snapshots fail, because no delay would make room.
    pub(crate) pressure: u32,
    /// The part of a snapshot that its state machine has read.
    pub(crate) restored_bytes: u64,
}

/// What keeps a server's log from growing, or from being compacted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogHealth {
    pub(crate) is_full: bool,
    /// Whether the server needs one more entry to replace a damaged snapshot.
    pub(crate) awaits_entry: bool,
}

impl ServerHealth {
    /// Returns whether servers that know the `former` health should be told at once.
    pub fn is_news(&self, former: &ServerHealth) -> bool {
        self.urgent() != former.urgent()
    }

    pub(crate) fn urgent(&self) -> UrgentHealth {
        let ServerHealth { fitness, refuses_entries, takes_snapshot, log, .. } = *self;
        UrgentHealth {
            fitness,
            refuses_entries,
            takes_snapshot,
            log,
            syncs_vote: self.speed.syncs_vote,
        }
    }
}

/// The part of a server's health whose changes the others are told at once. It is computed in every turn of the event loop.
#[derive(PartialEq)]
pub(crate) struct UrgentHealth {
    pub(crate) fitness: Fitness,
    pub(crate) refuses_entries: bool,
    pub(crate) takes_snapshot: bool,
    pub(crate) log: LogHealth,
    pub(crate) syncs_vote: bool,
}
