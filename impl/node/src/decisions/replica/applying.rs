//! The work of the state machine: batches of entries that are bounded by time, and the pause for a snapshot.

use std::time::Duration;

use raft_core::{Entry, Index, Input};

use super::effect::ReplicaEffect;
use super::job_times::{Job, JobTimes};
use super::speeds::SPEED_UP;
use super::{APPLY_DELAY, Replica};
use crate::decisions::adaptive_window::Window;
use crate::decisions::task::{Done, ENTRIES_AT_ONCE, Task};
use crate::messages::server_health::{Fitness, JobHealth};
use crate::runtime::apply::applier;
use crate::types::log_bytes;

/// A batch should take this fraction of the request timeout, because its first command is answered only with its last.
const BATCHES_PER_TIMEOUT: u32 = 50;

/// A leader sits out an unexpected snapshot pause for this many disk timeouts.
const LONGEST_PAUSE: u32 = 3;

/// Taking or restoring a snapshot raises an alarm after this many disk timeouts without progress.
const STALLED_SNAPSHOT: u32 = 30;

/// The request for a view of the state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum View {
    #[default]
    None,
    Wanted,
    AwaitsTransfer,
    /// The state machine was asked at this time, and works on that after its current task.
    Requested(Duration),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Applying {
    pub(super) times: JobTimes,
    batch: Window,
    /// The time at which the state machine was last given a task.
    pub(super) began: Duration,
    /// The last index of that task, while the state machine works on it.
    last: Option<Index>,
    /// The time from the beginning of that task until another server has first reported that index as applied.
    applied_elsewhere_in: Option<Duration>,
    /// The time at which the running restore last made progress, and its bytes then.
    restored: Option<(Duration, u64)>,
    pub(super) view: View,
    /// How long the latest view has blocked the state machine.
    pub(super) snapshot_pause: Option<Duration>,
}

impl Applying {
    pub(super) fn note_applied_elsewhere(&mut self, now: Duration, index: Index) {
        if self.last.is_some_and(|last| index >= last) {
            self.applied_elsewhere_in.get_or_insert(now.saturating_sub(self.began));
        }
    }

    pub(super) fn note_restored(&mut self, now: Duration, bytes: u64) {
        if self.restored.is_some_and(|(_, before)| before != bytes) {
            self.restored = Some((now, bytes));
        }
    }

    /// Returns for how long the state machine has been taking a view, unless it is still at an earlier task.
    fn paused_for(&self, now: Duration) -> Option<Duration> {
        let View::Requested(since) = self.view else { return None };
        (self.last.is_none() || self.began > since).then(|| now.saturating_sub(since))
    }
}

impl Replica {
    /// Returns an effect that joins the tasks which the state machine may begin. While no read waits for
    /// a follower's state machine, it gets more entries at a time.
    pub(super) fn next_task(&mut self, now: Duration) -> Option<ReplicaEffect> {
        let (node, most) = (self.stepper.node(), self.applying.batch.size().min(ENTRIES_AT_ONCE));
        let is_awaited = self.leads() || self.awaited > node.last_applied;
        let is_full = node.commit_index.since(node.last_applied) >= most as u64;
        if !is_awaited && !is_full && now.saturating_sub(self.applying.began) < APPLY_DELAY {
            return None;
        }
        let mut task = self.stepper.take_task()?;
        while let Some(next) = self.stepper.take_task() {
            if let Some(next) = applier::join(&mut task, next) {
                self.stepper.put_back(next);
                break;
            }
        }
        self.applying.last = Some(match &mut task {
            Task::Apply { first, entries } => {
                self.shorten_batch(*first, entries, most);
                self.applying.times.running =
                    Some(Job { began: now, entries: entries.len(), is_small: entries.len() == 1 });
                first.prev().plus(entries.len())
            }
            Task::Restore(snapshot) => {
                self.applying.restored = Some((now, 0));
                snapshot.last_included_index
            }
        });
        (self.applying.began, self.applying.applied_elsewhere_in) = (now, None);
        Some(ReplicaEffect::Apply { task, alone: self.stepper.unanswered() <= 1 })
    }

    /// Puts back the entries beyond `most`, and beyond the bytes that a state machine may copy at once.
    fn shorten_batch(&mut self, first: Index, entries: &mut Vec<Entry>, most: usize) {
        let (mut bytes, limit) = (0, self.bounds.client_bytes() as u64);
        let fits = |entry: &&[Entry]| {
            bytes += log_bytes(entry);
            bytes <= limit
        };
        let count = if self.backlog.bytes <= limit {
            most
        } else {
            entries.chunks(1).take(most).take_while(fits).count().max(1)
        };
        // After a start, one task has the whole log. In pieces, it is moved only once.
        while entries.len() > count {
            let from = entries.len().saturating_sub(ENTRIES_AT_ONCE).max(count);
            self.stepper.put_back(Task::Apply {
                first: first.plus(from),
                entries: entries.split_off(from),
            });
        }
    }

    /// Reports that the state machine has completed its task.
    pub fn applied(&mut self, now: Duration, done: Done) {
        (self.applying.last, self.applying.restored) = (None, None);
        if let Some(job) = self.applying.times.end(now) {
            // A state machine that syncs in each call would gain nothing from smaller batches.
            let overhead = self.machine_health(now).overhead;
            let budget =
                (self.bounds.request_timeout / BATCHES_PER_TIMEOUT).max(overhead + overhead / 2);
            self.applying.batch.resize(job.entries, self.apply_time(), budget);
            if self.apply_time() > budget {
                // Only a batch of one entry can show that the overhead has risen.
                self.applying.batch.limit_to(job.entries - 1);
            }
        }
        self.observe_latency(now, done.index);
        self.stepper.answer_applied(done.index, done.answers);
        self.input(now, Input::Applied { index: done.index });
    }

    pub(crate) fn apply_time(&self) -> Duration {
        self.applying.times.last()
    }

    /// Asks for the view that is wanted. A leader that expects a long pause transfers its leadership first.
    pub(super) fn request_view(&mut self, now: Duration) -> Option<ReplicaEffect> {
        let has_successor =
            || self.successor(now).is_some_and(|(_, fitness)| fitness == Fitness::Fit);
        // The next leader would send another snapshot, so a large one would never arrive.
        let helps_a_follower = || self.catching_up.values().any(|it| it.advances);
        match self.applying.view {
            View::Wanted
                if self.expects_long_pause(now) && has_successor() && !helps_a_follower() =>
            {
                tracing::info!(
                    "transferring leadership, because a snapshot will pause the state machine"
                );
                self.applying.view = View::AwaitsTransfer;
                self.transfer(now, None);
                None
            }
            View::AwaitsTransfer if self.is_handing_over() => None,
            View::Wanted | View::AwaitsTransfer => {
                self.applying.view = View::Requested(now);
                Some(ReplicaEffect::TakeView)
            }
            View::None | View::Requested(_) => None,
        }
    }

    /// Returns whether a view takes longer than an election. Before its first view, a server goes by the others.
    fn expects_long_pause(&self, now: Duration) -> bool {
        let of_peers = || {
            self.stepper
                .node()
                .peers()
                .filter_map(|id| self.speed_of(now, id)?.snapshot_pause)
                .min()
        };
        let long = (self.bounds.disk_timeout / 2).max(self.disk.last().saturating_mul(4));
        self.applying.snapshot_pause.or_else(of_peers).is_some_and(|pause| pause >= long)
    }

    /// Reports how long a view has blocked the state machine. The task that has waited for it begins only now.
    pub(crate) fn view_taken_in(&mut self, now: Duration, time: Duration) {
        self.applying.snapshot_pause = Some(time);
        if let Some(job) = &mut self.applying.times.running {
            (job.began, self.applying.began) = (now, now);
        }
    }

    pub(super) fn machine_health(&self, now: Duration) -> JobHealth {
        let mut health = self.applying.times.health(now, self.bounds.disk_timeout);
        let restoring = self.applying.restored.map(|(since, _)| now.saturating_sub(since));
        if let Some(time) = restoring.or(self.applying.paused_for(now)) {
            health.alarm =
                (time >= self.bounds.disk_timeout.saturating_mul(STALLED_SNAPSHOT)).then_some(time);
        }
        health
    }

    /// Returns a low estimate of the time that the committed entries behind the running batch will take.
    pub(super) fn backlog_time(&self) -> Duration {
        let waiting =
            self.applying.last.map_or(0, |last| self.stepper.node().commit_index.since(last));
        let batches = waiting / self.applying.batch.size() as u64;
        self.applying
            .times
            .shortest_recent()
            .saturating_mul(u32::try_from(batches).unwrap_or(u32::MAX))
    }

    /// Returns whether a new command would have to wait long for the state machine.
    pub(super) fn machine_hangs(&self, now: Duration) -> bool {
        self.applying.times.elapsed(now) >= self.bounds.disk_timeout
            || self.applying.paused_for(now).is_some() && self.expects_long_pause(now)
    }

    /// Returns whether the state machine hangs at a task that takes the successor much less time. A successor of a
    /// release without health reports is believed to be faster.
    pub(super) fn is_machine_outrun(&self, now: Duration) -> bool {
        let timeouts = if self.applying.paused_for(now).is_some() { LONGEST_PAUSE } else { 1 };
        let elapsed = self.applying.times.elapsed(now);
        let is_fast = |time: Duration| time <= elapsed / SPEED_UP;
        let is_faster = |(id, _)| {
            self.health_of(now, id).is_none_or(|it| {
                is_fast(it.speed.machine.latest)
                    && self.applying.applied_elsewhere_in.is_some_and(is_fast)
            })
        };
        elapsed >= self.bounds.disk_timeout.saturating_mul(timeouts)
            && self.successor(now).is_some_and(is_faster)
    }
}
