//! The work of the state machine: batches of entries that are bounded by time, and the pause for a snapshot.
//!
//! # Invariants
//!
//! - The state machine is given only committed entries.
//! - A batch or a restore is timed only while the state machine has a task.

use std::time::Duration;

use raft_core::{Entry, Index, NodeId};

use super::context::Context;
use super::effect::ReplicaEffect;
use super::job_times::{Job, JobTimes};
use super::leader_speed::SPEED_UP;
use crate::decisions::adaptive_window::Window;
use crate::decisions::task::{self, ENTRIES_AT_ONCE, Task};
use crate::messages::server_health::JobHealth;
use crate::types::{RestoreProgress, log_bytes};

/// The time for which a follower's state machine waits for more entries.
pub const APPLY_DELAY: Duration = Duration::from_millis(10);

/// A batch should take this fraction of the request timeout, because its first command is answered only with its last.
const BATCHES_PER_TIMEOUT: u32 = 50;

/// A leader sits out the pause of a snapshot or a consistency check for this many disk timeouts.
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
    times: JobTimes,
    batch: Window,
    /// The time at which the state machine was last given a task.
    began: Duration,
    /// The last index of that task, while the state machine works on it.
    last: Option<Index>,
    /// The time from the beginning of that task until another server has first reported that index as applied.
    applied_elsewhere_in: Option<Duration>,
    /// The highest index for which a read at this server waits.
    awaited: Index,
    restore: Option<RestoreProgress>,
    /// The time at which the running restore last made progress.
    restored_at: Option<Duration>,
    view: View,
    /// Whether a consistency check pauses the state machine, or is about to.
    awaits_digest: bool,
    /// How long the latest view has blocked the state machine.
    snapshot_pause: Option<Duration>,
}

impl Applying {
    /// Returns an effect that joins the tasks which the state machine may begin. While no read waits for
    /// a follower's state machine, it gets more entries at a time.
    pub(super) fn next_task(
        &mut self,
        now: Duration,
        cx: &mut Context,
        backlog_bytes: u64,
    ) -> Option<ReplicaEffect> {
        let (node, max) = (cx.node(), self.batch.size().min(ENTRIES_AT_ONCE));
        let is_awaited = cx.leads() || self.awaited > node.last_applied;
        let is_full = node.commit_index.since(node.last_applied) >= max as u64;
        if !is_awaited && !is_full && now < self.deadline() {
            return None;
        }
        let mut task = cx.stepper.take_task()?;
        while let Some(next) = cx.stepper.take_task() {
            if let Some(next) = task::join(&mut task, next) {
                cx.stepper.put_back(next);
                break;
            }
        }
        self.last = Some(match &mut task {
            Task::Apply { first, entries } => {
                shorten_batch(cx, *first, entries, max, backlog_bytes);
                self.times.begin(Job {
                    began: now,
                    entries: entries.len(),
                    is_small: entries.len() == 1,
                });
                first.prev().plus(entries.len())
            }
            Task::Restore(snapshot) => {
                self.restored_at = Some(now);
                snapshot.last_included_index
            }
        });
        (self.began, self.applied_elsewhere_in) = (now, None);
        Some(ReplicaEffect::Apply { task, alone: cx.stepper.unanswered() <= 1 })
    }

    /// Returns the time until which a follower's entries may wait for more.
    pub(super) fn deadline(&self) -> Duration {
        self.began + APPLY_DELAY
    }

    pub(super) fn end_task(&mut self, now: Duration, cx: &Context) {
        (self.last, self.restored_at) = (None, None);
        let Some(job) = self.times.end(now) else { return };
        // A state machine that syncs in each call would gain nothing from smaller batches.
        let overhead = self.health(now, cx).overhead;
        let budget = (cx.bounds.request_timeout / BATCHES_PER_TIMEOUT).max(overhead + overhead / 2);
        self.batch.resize(job.entries, self.times.last(), budget);
        if self.times.last() > budget {
            // Only a batch of one entry can show that the overhead has risen.
            self.batch.limit_to(job.entries - 1);
        }
    }

    pub(super) fn end_period(&mut self) -> bool {
        self.times.end_period()
    }

    pub(super) fn await_index(&mut self, index: Index) {
        self.awaited = self.awaited.max(index);
    }

    pub(super) fn note_applied_elsewhere(&mut self, now: Duration, index: Index) {
        if self.last.is_some_and(|last| index >= last) {
            self.applied_elsewhere_in.get_or_insert(now.saturating_sub(self.began));
        }
    }

    pub(super) fn note_restore(&mut self, now: Duration, progress: Option<RestoreProgress>) {
        if std::mem::replace(&mut self.restore, progress) != progress {
            self.restored_at = self.restored_at.and(Some(now));
        }
    }

    pub(super) fn restore(&self) -> Option<RestoreProgress> {
        self.restore
    }

    pub(super) fn view(&self) -> View {
        self.view
    }

    pub(super) fn set_view(&mut self, view: View) {
        self.view = view;
    }

    /// Notes how long a view has blocked the state machine.
    pub(super) fn note_pause(&mut self, now: Duration, time: Duration) {
        self.snapshot_pause = Some(time);
        self.resume(now);
    }

    pub(super) fn expect_digest(&mut self) {
        self.awaits_digest = true;
    }

    pub(super) fn end_digest(&mut self, now: Duration, has_paused: bool) {
        self.awaits_digest = false;
        if has_paused {
            self.resume(now);
        }
    }

    /// The task that has waited for a pause begins only now.
    fn resume(&mut self, now: Duration) {
        if self.times.restart(now) {
            self.began = now;
        }
    }

    pub(super) fn snapshot_pause(&self) -> Option<Duration> {
        self.snapshot_pause
    }

    /// Returns whether a view takes so long that calls could time out, and longer than an election, which needs four writes.
    /// Before its first view, a server goes by the others.
    pub(super) fn expects_long_pause(&self, now: Duration, cx: &Context, write: Duration) -> bool {
        let of_peers =
            || cx.node().peers().filter_map(|id| cx.peers.speed_of(now, id)?.snapshot_pause).min();
        let tolerated = cx.bounds.disk_timeout.saturating_mul(LONGEST_PAUSE);
        let long = (cx.bounds.request_timeout / 2).min(tolerated).max(write.saturating_mul(4));
        self.snapshot_pause.or_else(of_peers).is_some_and(|pause| pause >= long)
    }

    /// Returns for how long the state machine has been taking a view, unless it is still at an earlier task.
    fn paused_for(&self, now: Duration) -> Option<Duration> {
        let View::Requested(since) = self.view else { return None };
        (self.last.is_none() || self.began > since).then(|| now.saturating_sub(since))
    }

    pub(super) fn last_time(&self) -> Duration {
        self.times.last()
    }

    pub(super) fn health(&self, now: Duration, cx: &Context) -> JobHealth {
        let (timeout, restoring) = (cx.bounds.disk_timeout, self.restored_at);
        let mut health = self.times.health(now, timeout);
        if let Some(time) = restoring.map(|it| now.saturating_sub(it)).or(self.paused_for(now)) {
            health.alarm = (time >= timeout.saturating_mul(STALLED_SNAPSHOT)).then_some(time);
        }
        health
    }

    /// Returns a low estimate of the time that the committed entries behind the running batch will take.
    pub(super) fn backlog_time(&self, cx: &Context) -> Duration {
        let waiting = self.last.map_or(0, |last| cx.node().commit_index.since(last));
        let batches = u32::try_from(waiting / self.batch.size() as u64).unwrap_or(u32::MAX);
        self.times.shortest_recent().saturating_mul(batches)
    }

    /// Returns whether a new command would have to wait long for the state machine.
    pub(super) fn hangs(&self, now: Duration, cx: &Context, write: Duration) -> bool {
        self.times.elapsed(now) >= cx.bounds.disk_timeout
            || self.paused_for(now).is_some() && self.expects_long_pause(now, cx, write)
    }

    /// Returns whether the state machine hangs at a task that takes a successor much less time. A successor of a
    /// release without health reports is believed to be faster.
    pub(super) fn is_outrun(&self, now: Duration, cx: &Context, successor: NodeId) -> bool {
        let is_paused = self.awaits_digest || self.paused_for(now).is_some();
        let timeouts = if is_paused { LONGEST_PAUSE } else { 1 };
        let elapsed = self.times.elapsed(now);
        let is_fast = |time: Duration| time <= elapsed / SPEED_UP;
        elapsed >= cx.bounds.disk_timeout.saturating_mul(timeouts)
            && cx.peers.of(now, successor).is_none_or(|it| {
                is_fast(it.speed.machine.latest) && self.applied_elsewhere_in.is_some_and(is_fast)
            })
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        assert!(self.last <= Some(cx.node().commit_index));
        assert!(self.last.is_some() || self.restored_at.is_none() && !self.times.is_running());
    }
}

/// Puts back the entries beyond `max`, and beyond the bytes that a state machine may copy at once.
fn shorten_batch(
    cx: &mut Context,
    first: Index,
    entries: &mut Vec<Entry>,
    max: usize,
    backlog: u64,
) {
    let (mut bytes, limit) = (0, cx.bounds.client_bytes() as u64);
    let fits = |entry: &&[Entry]| {
        bytes += log_bytes(entry);
        bytes <= limit
    };
    let count =
        if backlog <= limit { max } else { entries.chunks(1).take(max).take_while(fits).count() };
    // After a start, one task has the whole log. In pieces, it is moved only once.
    while entries.len() > count.max(1) {
        let from = entries.len().saturating_sub(ENTRIES_AT_ONCE).max(count).max(1);
        cx.stepper
            .put_back(Task::Apply { first: first.plus(from), entries: entries.split_off(from) });
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Payload, Term};

    use super::*;
    use crate::messages::server_health::SpeedHealth;

    const BEGAN: Duration = Duration::from_mins(1);
    const JOB: Job = Job { began: BEGAN, entries: 1, is_small: true };

    /// Returns a state machine that has been applying entry 1 since [`BEGAN`].
    fn at_work() -> Applying {
        let mut applying = Applying { began: BEGAN, last: Some(Index(1)), ..Applying::default() };
        applying.times.begin(JOB);
        applying
    }

    /// Returns whether it is outrun after this many disk timeouts, by a successor whose last batch was fast.
    fn is_outrun(applying: &Applying, timeouts: u32) -> bool {
        let cx = Context::of_follower();
        let now = BEGAN + cx.bounds.disk_timeout * timeouts;
        applying.is_outrun(now, &cx.with_peers(now, &[SpeedHealth::default(); 2]), NodeId(2))
    }

    #[test]
    fn a_hanging_batch_is_outrun_only_once_another_server_has_applied_it_quickly() {
        let mut applying = at_work();
        assert!(!is_outrun(&applying, 2));
        applying.note_applied_elsewhere(BEGAN, Index(1));
        assert!(is_outrun(&applying, 2));
    }

    #[test]
    fn a_batch_that_waits_for_a_snapshot_or_a_consistency_check_is_outrun_later() {
        for pause in [Applying::expect_digest, |it: &mut Applying| {
            it.set_view(View::Requested(Duration::ZERO));
        }] {
            let mut applying = at_work();
            applying.note_applied_elsewhere(BEGAN, Index(1));
            pause(&mut applying);
            assert!(!is_outrun(&applying, 2));
            assert!(is_outrun(&applying, 3));
        }
    }

    #[test]
    fn only_a_pause_that_threatens_the_request_timeout_is_worth_an_election() {
        let is_long = |seconds| {
            let applying =
                Applying { snapshot_pause: Some(Duration::from_secs(seconds)), ..at_work() };
            applying.expects_long_pause(BEGAN, &Context::of_follower(), Duration::ZERO)
        };
        assert_eq!([2, 3].map(is_long), [false, true]);
    }

    #[test]
    fn the_backlog_takes_the_time_of_a_recent_batch_for_each_batch_that_waits() {
        let mut applying = at_work();
        for seconds in [3, 1, 2] {
            applying.times.end(BEGAN + Duration::from_secs(seconds));
            applying.times.begin(JOB);
        }
        let committed = Index(1).plus(10 * applying.batch.size());
        let cx = Context::of_follower_with(|node| node.commit_index = committed);
        assert_eq!(applying.backlog_time(&cx), Duration::from_secs(10));
    }

    #[test]
    fn a_batch_above_the_byte_limit_is_cut_without_losing_or_reordering_an_entry() {
        let mut cx = Context::of_follower();
        cx.bounds.set_memory_budget(0);
        let command = Payload::Command(vec![0; cx.bounds.client_bytes() / 4].into());
        let entry = |term| Entry { term: Term(term), payload: command.clone() };
        let all: Vec<_> = (1..=5).map(entry).collect();
        let mut batch = all.clone();
        shorten_batch(&mut cx, Index(11), &mut batch, all.len(), log_bytes(&all));
        let Some(Task::Apply { first, entries: rest }) = cx.stepper.take_task() else {
            panic!("the rest is lost");
        };
        assert_eq!((batch.len(), first), (3, Index(14)));
        assert_eq!([batch, rest].concat(), all);
    }
}
