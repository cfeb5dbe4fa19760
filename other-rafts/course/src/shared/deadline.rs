//! The end of a piece of work.

use std::time::{Duration, Instant};

use raft_cli::interrupt::Interrupt;

/// How often a wait looks at its deadline.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The time that a piece of work has. An interrupt ends it early.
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

    /// Returns a deadline for other work, which begins now.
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
