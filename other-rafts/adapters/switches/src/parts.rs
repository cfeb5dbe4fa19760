//! The parts of a server's state beyond Figure 2: its disk, its clock, and what waits for them.

use std::collections::{BTreeMap, BTreeSet};

use raft_driver::{HostOutput, Output};
use serde::Serialize;

use crate::job::Report;
use crate::log::{Log, Snapshot};

/// What survives a crash.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(crate) struct Disk {
    pub(crate) term: u64,
    pub(crate) vote: Option<u64>,
    pub(crate) snapshot: Snapshot,
    pub(crate) log: Log,
    /// The index of the last change that it has applied. Only [`Bug::RestartForgetsChange`] writes it.
    pub(crate) applied_change: u64,
    /// The index of the snapshot to which the index file belongs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) index_file: Option<u64>,
}

/// Timers that are due at once fire in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    LeaderSilent,
    Election,
    Transfer,
    CheckQuorum,
    Heartbeat,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Clock {
    /// The time that each running timer has left.
    pub(crate) left: BTreeMap<Timer, u64>,
    /// How often the election timer has run out. Pre-votes raise no term, and yet need new timeouts.
    pub(crate) elections: u64,
}

impl Clock {
    /// Lets a timer begin again at the end of this step.
    pub(crate) fn reset(&mut self, timer: Timer) {
        self.left.remove(&timer);
    }

    pub(crate) fn next(&self) -> Option<u64> {
        self.left.values().copied().min()
    }
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Reports {
    pub(crate) count: u64,
    /// The channel from the disk to the Raft. It keeps one report.
    pub(crate) latest: Report,
    /// The newest report that the Raft has read.
    pub(crate) read: Report,
}

/// An acknowledgement that waits for the disk.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Owed {
    pub(crate) term: u64,
    pub(crate) leader: u64,
    pub(crate) index: u64,
}

pub(crate) type Debts = BTreeSet<Owed>;

#[derive(Default)]
pub(crate) struct Errors {
    /// The operation that fails in the next input.
    pub(crate) next: Option<String>,
    /// The operation that fails in the present input.
    pub(crate) present: Option<String>,
    /// The disk and the output at the moment of a stop. The rest of that input has no effect.
    pub(crate) stop: Option<(Disk, Output, HostOutput)>,
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Lease {
    /// The time since the election.
    pub(crate) now: u64,
    /// When the latest request left that each follower has answered.
    pub(crate) granted: BTreeMap<u64, u64>,
    /// A successor may campaign at any later time in this term, and the others will vote despite their promise.
    pub(crate) is_void: bool,
}

/// The commands whose clients wait, by the index and the term of their entries.
pub(crate) type Proposals = BTreeMap<(u64, u64), String>;

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Window {
    pub(crate) is_open: bool,
    /// The indexes of the entries under way.
    pub(crate) entries: Vec<u64>,
    pub(crate) bytes: usize,
}
