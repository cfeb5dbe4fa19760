//! What a server says of itself beyond the messages of Raft. Safety never depends on it.

use raft_core::Index;
use serde::{Deserialize, Serialize};

use crate::space::Space;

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

/// The condition of a server. The caller of a [`Replica`](crate::replica::Replica) carries it to the other servers
/// several times a second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    pub(crate) fitness: Fitness,
    pub(crate) applied: Index,
    /// The size of the entries that it knows to be committed and has not applied.
    pub(crate) backlog_bytes: u64,
    pub(crate) refuses_entries: bool,
    pub(crate) takes_snapshot: bool,
    /// The space on its disk, and an index that it had applied before that was measured.
    pub(crate) space: Option<(Space, Index)>,
}

impl Condition {
    /// Returns whether servers that know the `former` condition should learn of this one at once.
    pub fn is_news(&self, former: &Condition) -> bool {
        let urgent = |it: &Condition| (it.fitness, it.refuses_entries, it.takes_snapshot);
        urgent(self) != urgent(former)
    }
}
