//! Keeps snapshots ahead of the log, so that the log stays within its limit and a follower catches up.
//!
//! 1. Snapshots are written, received and restored many times as fast as the log grows.
//! 2. The leader keeps its log for a follower that was sent a snapshot, as long as that follower advances.
//! 3. At seven eighths of its limit it gives the follower up, which begins again with the next snapshot. No command is
//!    delayed for it: a minority must not throttle the majority.
//! 4. If the snapshots of the leader or of a quorum do not keep up, the leader delays commands: backpressure.

use std::time::Duration;

use raft_core::{Index, NodeId, Role};

use super::{Replica, Snapshotting};
use crate::messages::server_health::{PaceHealth, ServerHealth};
use crate::types::{BURST_FACTOR, RestoreProgress};

/// The rate of snapshots, as a multiple of the growth of the log. One is due when the log has a quarter of its size, and three
/// servers take turns.
const SPEED_UP: u64 = 16;

/// How full the log is, in thousandths, when the delay of commands begins, and when it is longest.
const DELAYED: (u32, u32) = (500, 875);

/// The longest delay, unless a quarter of the request timeout is less.
const LONGEST_DELAY: Duration = Duration::from_secs(1);

/// The time without progress after which the log is no longer kept for a follower.
const STALLED: Duration = Duration::from_secs(30);

/// A follower that was sent a snapshot, and has not caught up since.
#[derive(Clone, Copy, Debug)]
pub(super) struct CatchUp {
    /// How far its log has come, and when.
    log: (Index, Duration),
    /// What it has applied and restored, and when.
    state: ((Index, u64), Duration),
    pub(super) advances: bool,
}

impl CatchUp {
    pub(super) fn new(now: Duration) -> CatchUp {
        CatchUp { log: (Index::ZERO, now), state: ((Index::ZERO, 0), now), advances: true }
    }

    fn update(&mut self, now: Duration, matched: Index, health: &ServerHealth) {
        let state = (health.applied, health.pace.restored_bytes);
        if matched != self.log.0 {
            self.log = (matched, now);
        }
        if state != self.state.0 {
            self.state = (state, now);
        }
        // One that takes no entries waits for its state machine alone.
        self.advances =
            now < self.state.1 + STALLED || now < self.log.1 + STALLED && !health.refuses_entries;
    }
}

impl Replica {
    /// Returns the bytes per second at which this server has to write, receive and restore snapshots.
    #[doc(hidden)]
    pub fn needed_snapshot_rate(&self, now: Duration) -> u64 {
        // The log of a server that receives a snapshot grows at its leader.
        let leader = self.stepper.node().known_leader().and_then(|id| self.health_of(now, id));
        self.pace().needed_rate.max(leader.map_or(0, |it| it.pace.needed_rate))
    }

    pub(super) fn pace(&self) -> PaceHealth {
        let fullness = |bytes: u64| {
            if self.snapshots_fail() {
                0
            } else {
                (bytes.saturating_mul(1000) / self.bounds.log_bytes.max(1)).min(1000) as u32
            }
        };
        let pressure = match self.snapshotting {
            // Entries that are only kept for a follower can go at any time.
            Snapshotting::Stored(_) => fullness(self.log_bytes.saturating_sub(self.covered_bytes)),
            // This snapshot began at half of the log. Like any other, it has a quarter before commands are delayed.
            Snapshotting::Taking if self.covered_bytes > 0 => {
                (2 * fullness(self.log_bytes)).saturating_sub(1000)
            }
            Snapshotting::Taking | Snapshotting::Idle => fullness(self.log_bytes),
        };
        let needed_rate = match self.log_size.growth {
            _ if fullness(self.log_bytes) > DELAYED.0 => u64::MAX,
            // No client needs the disk.
            _ if self.due_index() == self.stepper.node().log.last_index() => {
                self.bounds.snapshot_rate.saturating_mul(BURST_FACTOR)
            }
            growth => growth.saturating_mul(SPEED_UP),
        };
        PaceHealth {
            needed_rate,
            pressure,
            restored_bytes: self.restore.map_or(0, |it| it.restored_bytes),
        }
    }

    pub(crate) fn note_restore(&mut self, progress: Option<RestoreProgress>) {
        self.restore = progress;
    }

    pub(crate) fn restore_progress(&self) -> Option<RestoreProgress> {
        self.restore
    }

    /// Returns the size up to which the log is kept for a follower that catches up.
    pub(super) fn longest_kept_log(&self) -> u64 {
        self.bounds.log_bytes - self.bounds.log_bytes / 8
    }

    /// Notes which followers have advanced, and forgets those that have caught up or are no members any more.
    pub(super) fn follow_catch_ups(&mut self, now: Duration, sending: bool) {
        let node = self.stepper.node();
        let Role::Leader(leadership) = &node.role else { return self.left_behind.clear() };
        let due = self.due_index().max(self.base);
        self.left_behind
            .retain(|id| leadership.followers.get(id).is_some_and(|it| it.match_index < due));
        let mut catching_up = std::mem::take(&mut self.catching_up);
        catching_up.retain(|id, catch_up| {
            let Some(follower) = leadership.followers.get(id) else { return false };
            let untold = ServerHealth { applied: follower.match_index, ..ServerHealth::default() };
            let health = self.health_of(now, *id).unwrap_or(untold);
            if sending && follower.match_index < self.base {
                *catch_up = CatchUp::new(now);
            }
            catch_up.update(now, follower.match_index, &health);
            health.applied < due
        });
        self.catching_up = catching_up;
    }

    /// Notes the followers that are up, and still need entries that are about to be compacted.
    pub(super) fn leave_followers_behind(&mut self, now: Duration, index: Index) {
        let Role::Leader(leadership) = &self.stepper.node().role else { return };
        for (&id, follower) in &leadership.followers {
            let lags = follower.match_index < index.min(self.due_index());
            if lags && self.health_of(now, id).is_some() && self.left_behind.insert(id) {
                tracing::warn!(
                    follower = %id,
                    "a follower cannot keep up, and will need a snapshot, which the leader sends \
                     automatically. If this repeats, check the follower's disk, CPU and link"
                );
            }
        }
    }

    /// Returns the time for which a leader should hold commands. It rises with the cube of the pressure, so it settles
    /// where any number of clients is slow enough.
    pub(super) fn backpressure(&self, now: Duration) -> Duration {
        let node = self.stepper.node();
        let of = |id: NodeId| self.health_of(now, id).map_or(0, |it| it.pace.pressure);
        // A follower with a full log takes no entries. That stops clients only if no majority is left.
        let of_majority = node
            .peers()
            .map(of)
            .filter(|level| !node.membership.has_majority(|id| of(id) < *level));
        let pressure = if node.is_leader() { of_majority.fold(of(node.id()), u32::max) } else { 0 };
        let (from, to) = DELAYED;
        let share = f64::from(pressure.clamp(from, to) - from) / f64::from(to - from);
        (self.bounds.request_timeout / 4).min(LONGEST_DELAY).mul_f64(share * share * share)
    }
}
