//! Time limits that an interrupt can cut short.

use std::time::{Duration, Instant};

use raft_cli::interrupt::Interrupt;

/// How often a waiting thread checks its deadline.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The time limit of a task. An interrupt makes it expire early.
#[derive(Clone, Copy)]
pub(crate) struct Deadline<'i> {
    began: Instant,
    time: Duration,
    interrupt: &'i Interrupt,
}

impl<'i> Deadline<'i> {
    pub(crate) fn new(time: Duration, interrupt: &'i Interrupt) -> Deadline<'i> {
        Deadline { began: Instant::now(), time, interrupt }
    }

    /// Returns a new deadline that is `time` from now and obeys the same interrupt.
    pub(crate) fn renewed(self, time: Duration) -> Deadline<'i> {
        Deadline::new(time, self.interrupt)
    }

    pub(crate) fn left(self) -> Duration {
        self.time.saturating_sub(self.began.elapsed())
    }

    pub(crate) fn is_over(self) -> bool {
        self.left().is_zero() || self.is_interrupted()
    }

    pub(crate) fn is_interrupted(self) -> bool {
        self.interrupt.requested()
    }
}
