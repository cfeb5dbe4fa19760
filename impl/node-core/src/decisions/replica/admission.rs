//! When a command is rejected, and when an accepted command enters the log.
//!
//! An accepted command waits outside the log until the [window](crate::decisions::adaptive_window) has room. There it can
//! still be rejected without effect. The [router](crate::decisions::router) keeps a window of its own for the calls at each server.
//!
//! # Invariants
//!
//! - Only a leader has batches, and their indexes are in its log.
//! - The byte count is zero when no command waits and no batch is in flight.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Bytes, Index};

use super::backlog::{Backlog, lagging_round};
use super::backpressure;
use super::context::Context;
use super::requests::Requests;
use super::restrictions::Restrictions;
use crate::decisions::adaptive_window::{Admission, Baseline};
use crate::decisions::node_stepper::ProposalId;
use crate::messages::server_health::ServerHealth;
use crate::types::ProposeError;

/// With up to this many bytes in flight, the time of a commit says more about the network's delay than about its bandwidth.
const LIGHT_LOAD: usize = 16 << 10;

/// The time that a lagging follower should take to apply one batch of paced commands.
const PACED_BATCH: Duration = Duration::from_millis(100);

/// Commands that were proposed together, and are not all applied yet.
#[derive(Clone, Copy, Debug)]
struct Batch {
    last: Index,
    began: Duration,
    /// The unanswered commands in the log at that time, including these.
    in_flight: usize,
    bytes: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CommandQueue {
    waiting: VecDeque<(ProposalId, Bytes)>,
    batches: VecDeque<Batch>,
    /// The bytes of the commands in both.
    bytes: usize,
    /// Twice as generous as that of a router, so forwarded commands rarely wait here: their sender could not promise that a
    /// rejection had no effect.
    admission: Admission<2>,
    /// The least time per command while the state machines of a quorum lag, or zero.
    quorum_pace: Duration,
    baseline: Baseline,
    /// The batch whose commit is being timed, and the shortest such time of this leadership.
    timed: Option<Batch>,
    fastest_commit: Option<Duration>,
    /// The time at which commands were last proposed, and the backpressure: the least time until the next ones.
    last_batch: Duration,
    delay: Duration,
    /// The number of those commands.
    last_count: u32,
}

impl CommandQueue {
    /// Returns why a new command is rejected, if it is.
    pub(super) fn rejection(
        &self,
        cx: &Context,
        restrictions: &Restrictions,
        backlog: &Backlog,
        is_transferring: bool,
    ) -> Option<ProposeError> {
        if restrictions.rejects_clients(cx.leads()) {
            return Some(ProposeError::NotLeader { leader: None });
        }
        // If nobody takes over, a command that is proposed now might not be answered in time.
        let is_leaving = cx.leads() && restrictions.stop_deadline().is_some() && !is_transferring;
        let is_overloaded = self.unanswered(cx) >= cx.bounds.unanswered
            || self.bytes >= 2 * cx.bounds.client_bytes()
            || cx.is_log_full()
            || backlog.is_long(cx);
        (is_leaving || is_overloaded).then_some(ProposeError::Overloaded)
    }

    /// Rejects the oldest command if it has waited so long that it could not finish in time (load shedding).
    pub(super) fn shed(&mut self, now: Duration, requests: &Requests) -> Option<ProposalId> {
        let &(id, _) = self.waiting.front()?;
        let is_hopeless = requests.deadline_of(id.0)? <= now + self.admission.needed_time();
        (is_hopeless && self.withdraw(id)).then_some(id)
    }

    pub(super) fn push(&mut self, id: ProposalId, command: Bytes) {
        self.bytes += command.as_slice().len();
        self.waiting.push_back((id, command));
    }

    /// Removes the command that has waited longest, if it has this id. Returns whether it has.
    pub(super) fn withdraw(&mut self, id: ProposalId) -> bool {
        let oldest = self.waiting.pop_front_if(|(oldest, _)| *oldest == id);
        oldest.inspect(|(_, command)| self.bytes -= command.as_slice().len()).is_some()
    }

    /// Returns the number of accepted commands without an answer, in the log or not.
    pub(super) fn unanswered(&self, cx: &Context) -> usize {
        cx.stepper.unanswered() + self.waiting.len()
    }

    /// Returns how many of the waiting commands may be proposed. A server that does not lead redirects them all.
    fn admissible(&self, cx: &Context) -> usize {
        let paced = self.delay.max(PACED_BATCH).as_nanos().checked_div(self.quorum_pace.as_nanos());
        let max = paced.and_then(|it| usize::try_from(it + 1).ok()).unwrap_or(usize::MAX);
        let room = self.admission.room(cx.stepper.unanswered()).min(max);
        if cx.leads() { room.min(self.waiting.len()) } else { self.waiting.len() }
    }

    /// Returns the time at which the commands that backpressure holds may be proposed.
    pub(super) fn held_until(&self, cx: &Context) -> Option<Duration> {
        let delay =
            self.quorum_pace.saturating_mul(self.last_count).min(lagging_round(cx)).max(self.delay);
        (!delay.is_zero() && self.admissible(cx) > 0).then(|| self.last_batch + delay)
    }

    /// Takes the commands that may be proposed, which the caller has to do at once. Also returns their bytes.
    pub(super) fn take_batch(
        &mut self,
        now: Duration,
        cx: &Context,
    ) -> Option<(Vec<(ProposalId, Bytes)>, usize)> {
        let count = Some(self.admissible(cx)).filter(|count| *count > 0)?;
        let commands: Vec<_> = self.waiting.drain(..count).collect();
        let bytes = commands.iter().map(|(_, command)| command.as_slice().len()).sum();
        let (last, in_flight) = (cx.node().log.last_index(), cx.stepper.unanswered() + count);
        let batch = Batch { last: last.plus(count), began: now, in_flight, bytes };
        self.batches.push_back(batch);
        self.timed = self.timed.or((self.bytes <= LIGHT_LOAD).then_some(batch));
        (self.last_batch, self.last_count) = (now, u32::try_from(count).unwrap_or(u32::MAX));
        Some((commands, bytes))
    }

    pub(super) fn note_committed(&mut self, now: Duration, committed: Index) {
        if let Some(batch) = self.timed.take_if(|batch| batch.last <= committed) {
            let time = now.saturating_sub(batch.began);
            self.fastest_commit = Some(self.fastest_commit.map_or(time, |it| it.min(time)));
        }
    }

    /// Learns from the latency of the batches that are now applied.
    pub(super) fn note_applied(&mut self, now: Duration, cx: &Context, applied: Index) {
        while let Some(batch) = self.batches.pop_front_if(|batch| batch.last <= applied) {
            self.bytes -= batch.bytes;
            let (latency, timeout) = (now.saturating_sub(batch.began), cx.bounds.request_timeout);
            self.admission.observe(batch.in_flight, latency, self.baseline, timeout);
        }
    }

    /// Forgets the batches of a leadership that has ended. Their indexes may be used again.
    pub(super) fn forget_batches(&mut self) {
        self.bytes -= self.batches.drain(..).map(|batch| batch.bytes).sum::<usize>();
        (self.timed, self.fastest_commit) = (None, None);
    }

    /// Adapts the limits to the health of this server and of a quorum.
    pub(super) fn adapt(&mut self, now: Duration, cx: &Context, own: &ServerHealth) {
        self.delay = backpressure::delay(now, cx, own);
        self.quorum_pace = backpressure::quorum_pace(now, cx);
        self.baseline =
            backpressure::baseline(now, cx, own, self.fastest_commit.unwrap_or_default());
    }

    pub(super) fn is_paced(&self) -> bool {
        !self.quorum_pace.is_zero()
    }

    pub(super) fn delay(&self) -> Duration {
        self.delay
    }

    pub(super) fn baseline(&self) -> Baseline {
        self.baseline
    }

    pub(super) fn assert_invariants(&self, cx: &Context) {
        let last = cx.node().log.last_index();
        assert!(self.batches.back().is_none_or(|batch| cx.leads() && batch.last <= last));
        assert!(self.bytes == 0 || !self.waiting.is_empty() || !self.batches.is_empty());
    }
}
