//! Backpressure for the commands that a server forwards. Those that wait here can still be refused without effect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The bytes of forwarded commands without an outcome, from which on further ones wait.
const LIMIT: usize = 4 << 20;

/// A command that was forwarded, and has no outcome yet.
#[derive(Clone, Debug, Hash)]
struct Sent {
    bytes: usize,
    /// The time of the first attempt.
    since: Duration,
}

/// The commands that were forwarded and those that wait for that, by the numbers of their calls.
///
/// The router calls `admit` before it forwards a command, `remove` when the call ends or goes to its own replica, and
/// `next` in each turn.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct InFlight {
    sent: BTreeMap<u64, Sent>,
    /// The sum over `sent`. It exceeds [`LIMIT`] by less than one command.
    bytes: usize,
    waiting: BTreeSet<u64>,
    /// How long the command that left `sent` most recently was in flight.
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
        self.sent.insert(number, Sent { bytes, since: now });
        self.bytes += bytes;
        true
    }

    /// Forgets a call that has ended.
    pub(super) fn remove(&mut self, now: Duration, number: u64) {
        self.waiting.remove(&number);
        if let Some(Sent { bytes, since }) = self.sent.remove(&number) {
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
