//! A follower whose disk is full while a majority goes on. It would stop at the first write that finds no space. So it
//! takes no entries before that, and still votes and confirms reads.

use std::time::Duration;

use raft_core::NodeId;

use super::Replica;
use crate::space::{COST, Space};

/// The time without a condition of a server after which it is not counted on.
const ABSENT: Duration = Duration::from_secs(1);

impl Replica {
    /// Returns whether this server leaves the entries to a majority that has space for them. Without such a majority it
    /// takes them: the leader then accepts only those that do not make the state grow.
    pub(super) fn awaits_space(&self, now: Duration) -> bool {
        let Some((space, _)) = self.space else { return false };
        let free = space.free.saturating_sub(COST.saturating_mul(self.unmeasured_bytes));
        let node = self.stepper.node();
        !node.is_leader()
            && Space { free, ..space }.is_exhausted()
            && node.membership.has_majority(|id| id != node.id() && self.has_space(now, id))
    }

    fn has_space(&self, now: Duration, server: NodeId) -> bool {
        // After a start, the leader's entries arrive before the conditions of the others.
        let Some((time, condition)) = self.conditions.get(&server) else {
            return now < self.started + ABSENT;
        };
        now < *time + ABSENT && !condition.space.is_some_and(|(space, _)| space.is_exhausted())
    }
}
