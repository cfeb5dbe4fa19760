//! The open calls of this server, and the time of each one's next attempt.
//!
//! # Invariants
//!
//! - Numbers increase with arrival, so the first call is the next to time out. A call that is renewed waits for the
//!   timeouts of those that have arrived during its former attempt.
//! - `callers` and `bytes` are sums over the open calls.
//! - `schedule` holds exactly the [`OpenCall::due`] times. A new call needs no entry, which keeps the usual path cheap.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::open_call::{Caller, OpenCall, Work};
use crate::messages::forwarded::Ask;
use crate::types::QueueMap;

/// Reads that arrive within this time can share a read index.
const READ_BATCH_WINDOW: Duration = Duration::from_millis(1);

#[derive(Clone, Debug, Hash)]
pub(super) struct CallTable<T> {
    calls: QueueMap<OpenCall<T>>,
    last_number: u64,
    /// Calls with a higher number are new: they are due now.
    last_scheduled: u64,
    schedule: BTreeSet<(Duration, u64)>,
    callers: usize,
    bytes: usize,
}

impl<T> CallTable<T> {
    pub(super) fn new() -> CallTable<T> {
        let (calls, schedule) = (QueueMap::default(), BTreeSet::new());
        CallTable { calls, last_number: 0, last_scheduled: 0, schedule, callers: 0, bytes: 0 }
    }

    /// Returns the open calls by number.
    pub(super) fn all(&self) -> &QueueMap<OpenCall<T>> {
        &self.calls
    }

    pub(super) fn get_mut(&mut self, number: u64) -> Option<&mut OpenCall<T>> {
        self.calls.get_mut(number)
    }

    /// Returns the number of callers that wait for a reply.
    pub(super) fn callers(&self) -> usize {
        self.callers
    }

    /// Returns the total size of the open commands.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn open(&mut self, call: OpenCall<T>) {
        self.last_number += 1;
        self.callers += 1;
        self.bytes += call.bytes;
        self.calls.insert(self.last_number, call);
    }

    /// Opens a read, or adds its caller to the latest read if that has not asked for its index yet.
    pub(super) fn open_read(&mut self, now: Duration, caller: Caller<T>) {
        let is_joinable = |last: &&mut OpenCall<T>| {
            let is_fresh = last.attempts == 0 && now < last.began + READ_BATCH_WINDOW;
            is_fresh && last.is_read() && !last.wants_index_only
        };
        if let Some(last) = self.calls.last_mut().filter(is_joinable) {
            self.callers += 1;
            last.other_callers.push(caller);
        } else {
            self.open(OpenCall::new(now, Work::Sent(Ask::Read), caller));
        }
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<OpenCall<T>> {
        let call = self.calls.remove(number)?;
        self.callers -= 1 + call.other_callers.len();
        self.bytes -= call.bytes;
        if let Some(time) = call.due {
            self.schedule.remove(&(time, number));
        }
        assert!(self.schedule.len() <= self.calls.len() && self.calls.len() <= self.callers);
        Some(call)
    }

    /// Sets the time of a call's next attempt.
    pub(super) fn schedule(&mut self, number: u64, time: Duration) {
        let Some(call) = self.unschedule(number) else { return };
        call.due = Some(time);
        self.schedule.insert((time, number));
    }

    /// Cancels the next attempt of a call, and returns the call.
    pub(super) fn unschedule(&mut self, number: u64) -> Option<&mut OpenCall<T>> {
        let call = self.calls.get_mut(number)?;
        if let Some(time) = call.due.take() {
            self.schedule.remove(&(time, number));
        }
        Some(call)
    }

    pub(super) fn schedule_all(&mut self, time: Duration) {
        self.last_scheduled = self.last_number;
        for number in self.calls.iter().map(|(number, _)| number).collect::<Vec<_>>() {
            self.schedule(number, time);
        }
    }

    /// Returns the time of the earliest scheduled attempt, and the number of its call.
    pub(super) fn next_scheduled(&self) -> Option<(Duration, u64)> {
        self.schedule.first().copied()
    }

    pub(super) fn has_new(&self) -> bool {
        self.last_scheduled < self.last_number
    }

    /// Returns the numbers of the new calls. The router must attempt each of them.
    pub(super) fn take_new(&mut self) -> RangeInclusive<u64> {
        std::mem::replace(&mut self.last_scheduled, self.last_number) + 1..=self.last_number
    }
}
