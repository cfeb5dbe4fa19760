//! [Admission control](crate::decisions::adaptive_window) at the server of the caller. Commands that wait here can still be refused without effect.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::decisions::adaptive_window::{Admission, Baseline};
use crate::types::QueueMap;

/// The bytes of forwarded commands without an outcome, from which on further ones wait.
const LIMIT: usize = 4 << 20;

/// A command that was given to a leader, and has no outcome yet.
#[derive(Clone, Debug, Hash)]
struct Sent {
    forwarded_bytes: usize,
    /// The time of the first attempt, and the number of commands in flight then, including this one.
    since: Duration,
    in_flight: usize,
}

/// The commands that were given to a leader and those that wait for that, by the numbers of their calls.
///
/// The router calls `admit` before each attempt, `remove` when the call ends, and `adapt` and `next` in each turn.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct InFlight {
    sent: QueueMap<Sent>,
    /// The sum over `sent`. It exceeds [`LIMIT`] by less than one command.
    forwarded_bytes: usize,
    waiting: BTreeSet<u64>,
    admission: Admission<4>,
    /// The `in_flight` and the latency of the latest command that has ended in this turn.
    ended: Option<(usize, Duration)>,
}

impl InFlight {
    /// Returns whether a command may be sent now. Otherwise it waits for its [turn](InFlight::next).
    pub(super) fn admit(&mut self, now: Duration, number: u64, forwarded_bytes: usize) -> bool {
        if self.sent.get(number).is_some_and(|it| it.forwarded_bytes == forwarded_bytes) {
            return true;
        }
        // It may have been sent before this server gained or lost the leadership.
        self.forget(number);
        if !self.has_room() {
            self.waiting.insert(number);
            return false;
        }
        self.sent
            .insert(number, Sent { forwarded_bytes, since: now, in_flight: self.sent.len() + 1 });
        self.forwarded_bytes += forwarded_bytes;
        true
    }

    fn has_room(&self) -> bool {
        self.forwarded_bytes < LIMIT && self.admission.room(self.sent.len()) > 0
    }

    fn forget(&mut self, number: u64) -> Option<Sent> {
        self.waiting.remove(&number);
        self.sent.remove(number).inspect(|it| self.forwarded_bytes -= it.forwarded_bytes)
    }

    /// Forgets a call that has ended.
    pub(super) fn remove(&mut self, now: Duration, number: u64) {
        if let Some(Sent { since, in_flight, .. }) = self.forget(number) {
            self.ended = Some((in_flight, now.saturating_sub(since)));
        }
    }

    /// Learns from the latest command that has ended.
    pub(super) fn adapt(&mut self, baseline: Baseline, timeout: Duration) {
        if let Some((in_flight, latency)) = self.ended.take() {
            self.admission.observe(in_flight, latency, baseline, timeout);
        }
    }

    /// Returns whether a waiting command has its turn.
    pub(super) fn has_next(&self) -> bool {
        !self.waiting.is_empty() && self.has_room()
    }

    /// Takes the command that has waited longest, if there is room for it.
    pub(super) fn next(&mut self) -> Option<u64> {
        if self.has_room() { self.waiting.pop_first() } else { None }
    }

    /// Returns the time that a command must have left when its turn comes.
    pub(super) fn needed_time(&self) -> Duration {
        self.admission.needed_time()
    }
}
