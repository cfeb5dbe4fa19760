//! The progress of a long test. It is plain lines, because the tests of one process share a terminal.

use std::fmt::Display;
use std::io::Write as _;
use std::time::{Duration, Instant};

/// The time before the first line, and between two lines.
const INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Progress {
    began: Instant,
    /// The time since the beginning at which the next line is due.
    next: Duration,
}

impl Progress {
    pub(crate) fn new() -> Progress {
        Progress { began: Instant::now(), next: INTERVAL }
    }

    /// Prints a line if one is due. It bypasses `eprintln!`, whose output the test harness captures.
    pub(crate) fn show(&mut self, work: impl Display) {
        let elapsed = self.began.elapsed();
        if elapsed >= self.next {
            self.next = elapsed + INTERVAL;
            // There is no other place to report a failure.
            let _ = writeln!(std::io::stderr(), "{work}  {}s", elapsed.as_secs());
        }
    }
}
