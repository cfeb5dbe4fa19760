//! Slow is not dead: decisions that compare the speeds of servers.
//!
//! No absolute time tells a hung disk from a slow one. So a server is only worked around if a quorum of the *others* is
//! several times faster, or fast enough to avoid its timeouts. When all are equally slow, the leader stays. These decisions
//! only delay timers, drop messages and transfer leadership, so none of them can affect safety.

use std::time::Duration;

use raft_core::NodeId;

use super::{Replica, Snapshotting};
use crate::messages::server_health::{JobHealth, SpeedHealth};
use crate::types::Alarm;

/// The factor by which others have to be faster on average.
pub(super) const SPEED_UP: u32 = 3;

/// The factor by which others have to be faster than a single write, which takes four fsyncs when the log changes files.
const HANG_FACTOR: u32 = 5;

/// After a write has taken this many disk timeouts, servers that are not heard count as fast.
const OVERDUE: u32 = 3;

/// The smallest gain per job that is worth a transfer. It is ten times this while the leader writes a snapshot, which ends by itself.
pub(super) const LEAST_GAIN: Duration = Duration::from_millis(10);

/// The time for which a reported speed is valid: a few reports, and less than a disk may hang.
const CURRENT: Duration = Duration::from_millis(700);

/// The number of elections after which even the vote of a slow minority is waited for.
const FAILED_ELECTIONS: u64 = 2;

/// The time over which speeds are averaged.
const PERIOD: Duration = Duration::from_secs(1);

/// The number of periods in a row that a leader has to be slow. Each transfer doubles it, because the slowness may come
/// with the leadership. [`REDEEMED`] periods as a fast leader reset it.
const PATIENCE: u32 = 4;
const DOUBLINGS: u32 = 10;
const REDEEMED: u32 = 60;

/// How this server's speed as leader has compared with that of its followers.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderSpeed {
    period_end: Duration,
    /// Whether in this period the followers have committed entries before this server had written them.
    pub(super) was_overtaken: bool,
    /// The periods in a row in which its disk, and its state machine, were much slower.
    slow_disk: u32,
    slow_machine: u32,
    /// The periods in a row in which neither was.
    fast: u32,
    doublings: u32,
}

impl LeaderSpeed {
    pub(super) fn is_too_slow(&self) -> bool {
        self.slow_disk.max(self.slow_machine) >= PATIENCE << self.doublings
    }

    pub(super) fn note_transfer(&mut self) {
        self.doublings = DOUBLINGS.min(self.doublings + u32::from(self.is_too_slow()));
    }
}

impl Replica {
    pub(super) fn speed(&self, now: Duration) -> SpeedHealth {
        SpeedHealth {
            is_known: true,
            disk: self.disk.health(now, self.bounds.disk_timeout),
            machine: self.machine_health(now),
            syncs_vote: self.stepper.node().disk.unsynced_vote.is_some(),
            received: self.stepper.node().log.last_index(),
            base_latency: self.base_latency,
            snapshot_pause: self.applying.snapshot_pause,
        }
    }

    pub(super) fn speed_of(&self, now: Duration, server: NodeId) -> Option<SpeedHealth> {
        if server == self.stepper.node().id() {
            return Some(self.speed(now));
        }
        let (time, health) = self.peer_health.get(&server)?;
        (now.saturating_sub(*time) < CURRENT).then_some(health.speed)
    }

    fn has_quorum_without(
        &self,
        now: Duration,
        server: NodeId,
        is_fast: impl Fn(SpeedHealth) -> bool,
    ) -> bool {
        self.stepper
            .node()
            .membership
            .has_majority(|id| id != server && self.speed_of(now, id).is_some_and(&is_fast))
    }

    /// Returns whether a quorum writes much faster than a server whose write has taken this long. Servers of a release
    /// without health reports are believed to.
    fn is_disk_outrun(&self, now: Duration, server: NodeId, time: Duration) -> bool {
        self.peer_health.is_empty()
            || self.has_quorum_without(now, server, |it| it.disk.latest <= time / HANG_FACTOR)
    }

    /// Returns whether a write has taken longer than [`Bounds::disk_timeout`](crate::Bounds::disk_timeout), and the cluster
    /// does better without this disk.
    pub(super) fn disk_hangs(&self, now: Duration) -> bool {
        let (node, time, timeout) =
            (self.stepper.node(), self.disk.elapsed(now), self.bounds.disk_timeout);
        // Behind a partition there may be a fast quorum, which this disk must not block for ever.
        let may_be_fast =
            |id| self.speed_of(now, id).is_none_or(|it| it.disk.latest <= time / HANG_FACTOR);
        time >= timeout
            && (self.is_disk_outrun(now, node.id(), time)
                || time / OVERDUE >= timeout && node.membership.has_majority(may_be_fast))
    }

    /// Returns whether a follower stops answering. With a hung disk, it could keep a leader in office that reaches no quorum
    /// of working disks, although there is one.
    pub(super) fn is_silent(&self, now: Duration) -> bool {
        let is_stuck = || {
            self.stepper.node().commit_index < self.due_index()
                || self.disk.elapsed(now) >= self.bounds.request_timeout
        };
        !self.leads() && self.disk_hangs(now) && !self.is_disk_merely_slow(now) && is_stuck()
    }

    /// Returns whether the disk writes at its usual speed, and commands can succeed at that speed. The leader may need it:
    /// the servers with faster disks can have slow links.
    fn is_disk_merely_slow(&self, now: Duration) -> bool {
        let usual = self.disk.shortest_recent();
        usual < self.bounds.request_timeout / 2 && self.disk.elapsed(now) / HANG_FACTOR < usual
    }

    /// Returns whether an election is waiting for a disk that it needs. Another election would wait for the same disk, and
    /// on slow disks none would ever end.
    pub(super) fn awaits_vote(&self, now: Duration) -> bool {
        let node = self.stepper.node();
        // The servers with fast disks may be unable to elect a leader for another reason.
        let keeps_failing =
            node.current_term.0.saturating_sub(self.last_led_term.0) > FAILED_ELECTIONS;
        let is_needed = |id, time| {
            let is_outrun = self.is_disk_outrun(now, id, time);
            if time / HANG_FACTOR < self.bounds.disk_timeout {
                return !is_outrun || keeps_failing && id != node.id();
            }
            // A disk that has stalled once looks slow until its next write, which only another election would bring.
            let is_ready = |it: SpeedHealth| !it.syncs_vote && it.disk.alarm.is_none();
            !is_outrun && !self.has_quorum_without(now, id, is_ready)
        };
        let mut voters = node.peers().chain([node.id()]).filter(|id| node.membership.is_voter(*id));
        voters.any(|id| {
            self.speed_of(now, id).is_some_and(|it| it.syncs_vote && is_needed(id, it.disk.latest))
        })
    }

    /// Returns whether a new leader postpones its quorum check. A voter cannot answer before the new term is on its disk, so
    /// a leader that needs a slow one would step down in every term.
    pub(super) fn awaits_term_sync(&self, now: Duration) -> bool {
        let (node, timeout) = (self.stepper.node(), self.bounds.request_timeout);
        let slow = self.timers.timing().election_max / 4..timeout / 2;
        let will_answer = |it: SpeedHealth| {
            it.syncs_vote && slow.contains(&it.disk.per_job) && it.disk.latest < slow.end
        };
        let mut voters = node.peers().filter(|id| node.membership.is_voter(*id));
        now.saturating_sub(self.elected) < timeout
            && voters.any(|id| self.speed_of(now, id).is_some_and(will_answer))
    }

    /// Returns the time that a leadership transfer allows for the target's disk: two fsyncs to catch up, one for its vote,
    /// and one to spare. If the leader resumed appending earlier, the target would depose it, and then lose the election with
    /// an outdated log. A fast leader does not hold up its clients for a slow target.
    pub(super) fn transfer_disk_time(&self, now: Duration, target: NodeId) -> Duration {
        let fsync = self.speed_of(now, target).map_or(Duration::ZERO, |it| it.disk.per_job);
        let fsync = fsync.min(self.speed(now).disk.per_job).min(self.bounds.request_timeout / 2);
        fsync.saturating_mul(4)
    }

    /// Ends a period if that is due, and compares a leader's speed with that of its followers.
    pub(super) fn compare_speeds(&mut self, now: Duration) {
        if now < self.leader_speed.period_end {
            return;
        }
        let (has_written, has_applied) = (self.disk.end_period(), self.applying.times.end_period());
        let (id, own, leads) = (self.stepper.node().id(), self.speed(now), self.leads());
        let gain = LEAST_GAIN * if self.snapshotting == Snapshotting::Taking { 10 } else { 1 };
        let is_faster = |other: JobHealth, own: JobHealth| {
            other.per_job <= own.per_job / SPEED_UP
                && other.per_job + gain <= own.per_job
                && other.latest < own.per_job
        };
        // A command can wait for two fsyncs. Once those take most of its timeout, even a small gain lets it succeed.
        let avoids_timeouts = |other: JobHealth| {
            own.disk.per_job > self.bounds.request_timeout / 5 * 2
                && other.per_job <= own.disk.per_job / 5 * 4
                && other.latest < own.disk.per_job
        };
        // Servers cut the log into different batches, so the time of a job alone proves nothing.
        let slow_disk = self.leader_speed.was_overtaken
            && self.has_quorum_without(now, id, |it| {
                it.is_known && (is_faster(it.disk, own.disk) || avoids_timeouts(it.disk))
            });
        let slow_machine = self.has_quorum_without(now, id, |it| {
            it.is_known
                && is_faster(it.machine, own.machine)
                && it.machine.per_entry <= own.machine.per_entry / SPEED_UP
        });
        let in_a_row =
            |count: u32, is_measured: bool, holds: bool| match (leads, is_measured, holds) {
                (true, true, true) => count.saturating_add(1),
                (true, false, _) => count,
                _ => 0,
            };
        let before = &self.leader_speed;
        self.leader_speed = LeaderSpeed {
            period_end: now + PERIOD,
            was_overtaken: false,
            slow_disk: in_a_row(before.slow_disk, has_written, slow_disk),
            slow_machine: in_a_row(before.slow_machine, has_applied, slow_machine),
            fast: in_a_row(before.fast, has_written, !slow_disk && !slow_machine),
            doublings: if before.fast >= REDEEMED { 0 } else { before.doublings },
        };
    }

    /// Returns the members whose disks or state machines are slow or hung, and the followers that cannot keep up.
    #[doc(hidden)]
    pub fn speed_alarms(&self, now: Duration) -> Vec<(NodeId, Alarm)> {
        let node = self.stepper.node();
        let alarms = |id| {
            let SpeedHealth { disk, machine, .. } = self.health_of(now, id)?.speed;
            let behind = self.left_behind.contains(&id).then_some(Alarm::FallingBehind);
            let all = [
                disk.alarm.map(Alarm::SlowDisk),
                machine.alarm.map(Alarm::SlowStateMachine),
                behind,
            ];
            Some(all.into_iter().flatten().map(move |alarm| (id, alarm)))
        };
        node.peers().chain([node.id()]).filter_map(alarms).flatten().collect()
    }
}
