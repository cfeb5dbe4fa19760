//! Whether a leader has been much slower than a quorum of its followers for long enough to transfer its leadership.
//!
//! # Invariants
//!
//! - The wait before a transfer is bounded: it doubles at most [`MAX_DOUBLINGS`] times.

use std::time::Duration;

use super::context::Context;
use crate::messages::server_health::{JobHealth, SpeedHealth};

/// The factor by which others have to be faster on average.
pub(super) const SPEED_UP: u32 = 3;

/// The smallest gain per job that is worth a transfer.
const LEAST_GAIN: Duration = Duration::from_millis(10);

/// The time over which speeds are averaged.
const PERIOD: Duration = Duration::from_secs(1);

/// Each transfer doubles this number, because the slowness may come with the leadership.
const SLOW_PERIODS_BEFORE_TRANSFER: u32 = 4;
const MAX_DOUBLINGS: u32 = 10;
const FAST_PERIODS_BEFORE_RESET: u32 = 60;

#[derive(Clone, Debug, Default)]
pub(super) struct LeaderSpeed {
    period_end: Duration,
    /// Whether in this period the followers have committed entries before this server had written them.
    was_overtaken: bool,
    /// The periods in a row in which its disk, and its state machine, were much slower.
    slow_disk: u32,
    slow_machine: u32,
    /// The periods in a row in which neither was.
    fast: u32,
    doublings: u32,
}

impl LeaderSpeed {
    pub(super) fn is_too_slow(&self) -> bool {
        self.slow_disk.max(self.slow_machine) >= SLOW_PERIODS_BEFORE_TRANSFER << self.doublings
    }

    pub(super) fn note_overtaken(&mut self) {
        self.was_overtaken = true;
    }

    pub(super) fn note_transfer(&mut self) {
        self.doublings = MAX_DOUBLINGS.min(self.doublings + u32::from(self.is_too_slow()));
    }

    pub(super) fn is_period_over(&self, now: Duration) -> bool {
        now >= self.period_end
    }

    /// Returns whether a quorum has had a much faster disk in this period, and whether a much faster state machine.
    fn is_outrun(&self, now: Duration, cx: &Context, own: &SpeedHealth) -> (bool, bool) {
        let is_faster = |other: JobHealth, own: JobHealth| {
            other.per_job <= own.per_job / SPEED_UP && other.per_job + LEAST_GAIN <= own.per_job
        };
        // A command can wait for two fsyncs. Once those take most of its timeout, even a small gain lets it succeed.
        let avoids_timeouts = |other: JobHealth| {
            own.disk.per_job > cx.bounds.request_timeout / 5 * 2
                && other.per_job <= own.disk.per_job / 5 * 4
                && other.latest < own.disk.per_job
        };
        // Servers cut the log into different batches, so the time of a job alone proves nothing.
        let slow_disk = self.was_overtaken
            && cx.has_fast_quorum(now, |it| {
                is_faster(it.disk, own.disk) || avoids_timeouts(it.disk)
            });
        let slow_machine = cx.has_fast_quorum(now, |it| {
            is_faster(it.machine, own.machine)
                && it.machine.per_entry <= own.machine.per_entry / SPEED_UP
        });
        (slow_disk, slow_machine)
    }

    /// Compares this server's speed with that of its followers. A period without jobs says nothing.
    pub(super) fn end_period(
        &mut self,
        now: Duration,
        cx: &Context,
        own: &SpeedHealth,
        (has_written, has_applied): (bool, bool),
    ) {
        let (slow_disk, slow_machine) = self.is_outrun(now, cx, own);
        let in_a_row = |count: u32, is_measured, holds| match (cx.leads(), is_measured, holds) {
            (true, true, true) => count.saturating_add(1),
            (true, false, _) => count,
            _ => 0,
        };
        *self = LeaderSpeed {
            period_end: now + PERIOD,
            was_overtaken: false,
            slow_disk: in_a_row(self.slow_disk, has_written, slow_disk),
            slow_machine: in_a_row(self.slow_machine, has_applied, slow_machine),
            fast: in_a_row(self.fast, has_written, !slow_disk && !slow_machine),
            doublings: if self.fast >= FAST_PERIODS_BEFORE_RESET { 0 } else { self.doublings },
        };
    }

    pub(super) fn assert_invariants(&self) {
        assert!(self.doublings <= MAX_DOUBLINGS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the speed of a server whose disk and state machine take these milliseconds for a batch and for an entry.
    fn speed(per_job: u64, per_entry: u64) -> SpeedHealth {
        let [per_job, per_entry] = [per_job, per_entry].map(Duration::from_millis);
        let job = JobHealth { per_job, per_entry, ..JobHealth::default() };
        SpeedHealth { disk: job, machine: job, ..SpeedHealth::default() }
    }

    fn is_outrun(leader: &LeaderSpeed, own: &SpeedHealth) -> (bool, bool) {
        let cx = Context::of_follower().with_peers(Duration::ZERO, &[speed(10, 1); 2]);
        leader.is_outrun(Duration::ZERO, &cx, own)
    }

    #[test]
    fn longer_writes_count_as_a_slow_disk_only_if_the_followers_commit_first() {
        let mut leader = LeaderSpeed::default();
        assert!(!is_outrun(&leader, &speed(100, 1)).0);
        leader.note_overtaken();
        assert!(is_outrun(&leader, &speed(100, 1)).0);
    }

    #[test]
    fn larger_batches_do_not_count_as_a_slow_state_machine() {
        assert!(!is_outrun(&LeaderSpeed::default(), &speed(100, 1)).1);
        assert!(is_outrun(&LeaderSpeed::default(), &speed(100, 10)).1);
    }
}
