//! The gate at which a query waits while the state is being changed, so that it does not block its executor on the
//! state's own lock.
//!
//! An asynchronous lock would not do: it can be granted to a future that nobody polls, and then no command is applied.
//! Here the writer waits only briefly for a query that does not run.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant};

use raft_node_core::threads::lock::Locked as _;

/// After a write, the queries that have waited for it may take as long as it took to pass the gate, and at most this long.
/// So a state that is always busy still answers queries.
const LONGEST_TURN: Duration = Duration::from_millis(100);

pub(crate) struct ReadGate {
    traffic: Mutex<Traffic>,
    changed: Condvar,
    /// The time that the writer leaves a query that has passed, to take the state's lock.
    head_start: Duration,
}

#[derive(Default)]
struct Traffic {
    is_closed: bool,
    last_number: u64,
    /// The queries before the gate, and those that were woken and have not run since.
    waiting: BTreeMap<u64, Waker>,
    woken: BTreeSet<u64>,
    /// The end of the turn of those.
    turn_until: Option<Instant>,
    /// The queries behind the gate, and the time at which the latest has passed it.
    reading: usize,
    last_passed: Option<Instant>,
}

/// A query before or behind the gate, until this is dropped.
pub(crate) struct Pass<'g> {
    gate: &'g ReadGate,
    number: Option<u64>,
    has_passed: bool,
}

impl ReadGate {
    pub(crate) fn new(head_start: Duration) -> ReadGate {
        ReadGate { traffic: Mutex::default(), changed: Condvar::new(), head_start }
    }

    /// Waits until the state is not being changed. The result must not be held across an `await`.
    pub(crate) async fn pass(&self) -> Pass<'_> {
        let mut pass = Pass { gate: self, number: None, has_passed: false };
        poll_fn(|context| {
            let mut traffic = self.traffic.locked();
            if traffic.is_closed {
                traffic.last_number += 1;
                let number = *pass.number.get_or_insert(traffic.last_number);
                traffic.waiting.insert(number, context.waker().clone());
                return Poll::Pending;
            }
            traffic.reading += 1;
            (traffic.last_passed, pass.has_passed) = (Some(Instant::now()), true);
            Poll::Ready(())
        })
        .await;
        pass
    }

    /// Changes the state behind the closed gate. After a panic it stays closed, and the server stops.
    pub(crate) fn write<T>(&self, change: impl FnOnce() -> T) -> T {
        self.close();
        let began = Instant::now();
        let result = change();
        self.open(began.elapsed().min(LONGEST_TURN));
        result
    }

    fn close(&self) {
        let traffic = self.traffic.locked();
        let turn = traffic.turn_until.map(|end| end.saturating_duration_since(Instant::now()));
        let mut traffic = self.wait_while(traffic, turn, |it| !it.woken.is_empty());
        traffic.is_closed = true;
        let head_start =
            traffic.last_passed.map(|time| self.head_start.saturating_sub(time.elapsed()));
        drop(self.wait_while(traffic, head_start, |it| it.reading > 0));
    }

    fn open(&self, turn: Duration) {
        let mut traffic = self.traffic.locked();
        (traffic.is_closed, traffic.turn_until) = (false, Some(Instant::now() + turn));
        let waiting = std::mem::take(&mut traffic.waiting);
        traffic.woken = waiting.keys().copied().collect();
        drop(traffic);
        waiting.into_values().for_each(Waker::wake);
    }

    fn wait_while<'t>(
        &self,
        traffic: MutexGuard<'t, Traffic>,
        limit: Option<Duration>,
        condition: impl FnMut(&mut Traffic) -> bool,
    ) -> MutexGuard<'t, Traffic> {
        let waited = self.changed.wait_timeout_while(traffic, limit.unwrap_or_default(), condition);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        let mut traffic = self.gate.traffic.locked();
        traffic.reading -= usize::from(self.has_passed);
        let waker = self.number.and_then(|number| traffic.waiting.remove(&number));
        let was_woken = self.number.is_some_and(|number| traffic.woken.remove(&number));
        if was_woken && traffic.woken.is_empty() || traffic.is_closed && traffic.reading == 0 {
            self.gate.changed.notify_one();
        }
        // Dropping a waker runs code of the executor.
        drop((traffic, waker));
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Context;

    use super::*;

    #[test]
    fn a_query_yields_during_a_write_and_holds_up_no_later_one_while_nobody_polls_it() {
        let gate = ReadGate::new(Duration::MAX);
        let (mut query, mut context) = (pin!(gate.pass()), Context::from_waker(Waker::noop()));
        assert!(gate.write(|| query.as_mut().poll(&mut context).is_pending()));
        gate.write(|| ());
        assert!(query.poll(&mut context).is_ready());
    }

    #[test]
    fn a_query_that_is_dropped_leaves_nothing_behind() {
        let gate = ReadGate::new(Duration::MAX);
        gate.write(|| {
            assert!(pin!(gate.pass()).poll(&mut Context::from_waker(Waker::noop())).is_pending());
            assert!(gate.traffic.locked().waiting.is_empty());
        });
    }
}
