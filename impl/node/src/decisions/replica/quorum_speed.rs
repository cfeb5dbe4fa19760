//! What [admission control](crate::decisions::adaptive_window) has to know about the followers on which commits depend.

use std::time::Duration;

use raft_core::NodeId;

use super::Replica;
use crate::messages::server_health::ServerHealth;

impl Replica {
    /// Returns the health of a follower whose link and disk could complete a commit in time.
    fn in_reach(&self, now: Duration, follower: NodeId) -> Option<ServerHealth> {
        let due = self.due_index().min(self.stepper.node().commit_index);
        self.health_of(now, follower).filter(|it| {
            it.speed.received >= due && it.speed.disk.latest < self.bounds.request_timeout
        })
    }

    /// Returns whether a follower is halfway to refusing entries.
    fn lags(&self, health: &ServerHealth) -> bool {
        let entries = health.speed.received.since(health.applied);
        self.is_long_backlog(entries.saturating_mul(2), health.backlog_bytes.saturating_mul(2))
    }

    /// Returns the shortest time within which enough followers for a quorum stay.
    fn of_quorum(
        &self,
        now: Duration,
        time: impl Fn(ServerHealth) -> Option<Duration>,
    ) -> Option<Duration> {
        let node = self.stepper.node();
        let time =
            |id| if id == node.id() { Some(Duration::ZERO) } else { time(self.in_reach(now, id)?) };
        let suffices = |limit: &Duration| {
            node.membership.has_majority(|id| time(id).is_some_and(|it| it <= *limit))
        };
        node.peers().chain([node.id()]).filter_map(time).filter(suffices).min()
    }

    /// Returns the latency that even a light load has: at the disks of a quorum and at the leader's state machine, a command
    /// waits for the running job and then for its own.
    pub(super) fn estimate_base_latency(&self, now: Duration) -> Duration {
        let of_leader = self.stepper.node().known_leader().and_then(|id| self.speed_of(now, id));
        if let Some(speed) = of_leader.filter(|it| it.is_known && !self.leads()) {
            return speed.base_latency;
        }
        // The fast disk of a follower that lags will not help for long.
        let fsync = self.of_quorum(now, |it| (!self.lags(&it)).then_some(it.speed.disk.overhead));
        let fsync = fsync.or_else(|| self.of_quorum(now, |it| Some(it.speed.disk.overhead)));
        let own = self.speed(now);
        fsync
            .unwrap_or_default()
            .max(own.disk.overhead)
            .saturating_add(own.machine.overhead)
            .saturating_mul(2)
    }

    /// Returns how many commands may be in flight if commits depend on a follower that lags. It takes them all at once, and
    /// then no more until it has worked them off, which has to be well within the request timeout.
    pub(super) fn quorum_window(&self, now: Duration) -> Option<usize> {
        let per_entry = |it: ServerHealth| {
            Some(if self.lags(&it) { it.speed.machine.per_entry } else { Duration::ZERO })
        };
        let fitting = (self.bounds.request_timeout / 10)
            .as_nanos()
            .checked_div(self.of_quorum(now, per_entry)?.as_nanos())?;
        usize::try_from(fitting + 1).ok()
    }
}
