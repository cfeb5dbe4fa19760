//! The time limit of a hunt, counted from the moment when all drivers have started.

use std::time::{Duration, Instant};

use raft_driver::{Control, DriverError};

/// The minimum grace period after the time limit, in which a violation can still be confirmed.
const GRACE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub(crate) struct Deadline<'c> {
    pub(crate) control: &'c Control,
    began: Instant,
    time: Duration,
}

impl<'c> Deadline<'c> {
    pub(crate) fn start(time: Duration, control: &'c Control) -> Deadline<'c> {
        Deadline { control, began: Instant::now(), time }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Returns whether more than `reserve` is left, and the hunt was not stopped.
    pub(crate) fn has_time(&self, reserve: Duration) -> bool {
        self.control.stopped().is_none() && self.elapsed() + reserve < self.time
    }

    pub(crate) fn is_over(&self) -> bool {
        !self.has_time(Duration::ZERO)
    }

    /// Returns whether the hunt was stopped or the grace period for confirming a finding has expired too.
    pub(crate) fn is_overdue(&self) -> bool {
        let grace = GRACE.max(self.time / 10);
        self.control.stopped().is_some() || self.elapsed() > self.time.saturating_add(grace)
    }
}

pub(crate) fn out_of_time() -> DriverError {
    let problem = "the hunt reached its time limit".to_owned();
    DriverError {
        problem,
        request: None,
        advice: "give the hunt more time".to_owned(),
        ..DriverError::default()
    }
}
