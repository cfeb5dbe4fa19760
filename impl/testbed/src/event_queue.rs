//! Future events, ordered by time.

use std::collections::BTreeMap;
use std::time::Duration;

/// Future events. Of several events at the same time, the one that was planned first comes first.
pub struct EventQueue<E> {
    queue: BTreeMap<(Duration, u64), E>,
    planned: u64,
}

impl<E> Default for EventQueue<E> {
    fn default() -> EventQueue<E> {
        EventQueue::new()
    }
}

impl<E> EventQueue<E> {
    /// Creates a queue without events.
    pub fn new() -> EventQueue<E> {
        EventQueue { queue: BTreeMap::new(), planned: 0 }
    }

    /// Plans an event.
    pub fn push(&mut self, time: Duration, event: E) {
        self.planned += 1;
        self.queue.insert((time, self.planned), event);
    }

    /// Returns the time of the next event.
    pub fn next(&self) -> Option<Duration> {
        self.queue.first_key_value().map(|((time, _), _)| *time)
    }

    /// Takes the next event, unless it comes after `end`.
    pub fn pop_until(&mut self, end: Duration) -> Option<(Duration, E)> {
        let first = self.queue.first_entry().filter(|first| first.key().0 <= end)?;
        Some((first.key().0, first.remove()))
    }
}
