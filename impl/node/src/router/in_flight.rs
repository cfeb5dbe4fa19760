//! Backpressure for the commands that a server forwards. Those that wait here can still be refused without effect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The bytes of forwarded commands without an outcome, from which on further ones wait.
const LIMIT: usize = 4 << 20;

/// The commands that were forwarded and those that wait for that, by the numbers of their calls.
#[derive(Debug, Default)]
pub(super) struct InFlight {
    /// The length of each, and the time at which it was first sent.
    sent: BTreeMap<u64, (usize, Duration)>,
    bytes: usize,
    waiting: BTreeSet<u64>,
    /// The time that the latest one took.
    latency: Duration,
}

impl InFlight {
    /// Returns whether a command may be sent now. Otherwise it waits for its [turn](InFlight::next).
    pub(super) fn admit(&mut self, now: Duration, number: u64, bytes: usize) -> bool {
        if self.sent.contains_key(&number) {
            return true;
        }
        if self.bytes >= LIMIT {
            self.waiting.insert(number);
            return false;
        }
        self.sent.insert(number, (bytes, now));
        self.bytes += bytes;
        true
    }

    /// Forgets a call that has ended.
    pub(super) fn remove(&mut self, now: Duration, number: u64) {
        self.waiting.remove(&number);
        if let Some((bytes, since)) = self.sent.remove(&number) {
            (self.bytes, self.latency) = (self.bytes - bytes, now.saturating_sub(since));
        }
    }

    /// Takes the command that has waited longest, if there is room for it.
    pub(super) fn next(&mut self) -> Option<u64> {
        if self.bytes < LIMIT { self.waiting.pop_first() } else { None }
    }

    /// Returns the time that a command should have left when its turn comes. Without this, a link under too much load
    /// would carry only commands whose time ends on the way.
    pub(super) fn needed_time(&self) -> Duration {
        self.latency + self.latency / 4
    }
}
