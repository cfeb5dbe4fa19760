//! The output and the limits of a running test. Progress is plain lines, because the tests of one process share a terminal.

use std::fmt::Display;
use std::io::Write as _;
use std::num::NonZero;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use raft_explore::control::{Control, StopReason};
use raft_support::quantity::count;
use raft_support::watchdog::watched;

/// The maximum number of states in a search.
pub(crate) const MAX_STATES: u64 = 100_000_000;

/// The time between two looks at the size of a search.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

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

    /// Prints a line if one is due.
    pub(crate) fn show(&mut self, work: impl Display) {
        let elapsed = self.began.elapsed();
        if elapsed >= self.next {
            self.next = elapsed + INTERVAL;
            print(&format!("{work}  {}s", elapsed.as_secs()));
        }
    }
}

/// Prints lines to stderr. It bypasses `eprintln!`, whose output the test harness hides unless the test fails.
pub(crate) fn print(text: &str) {
    // There is no other place to report a failure.
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}

pub(crate) fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, NonZero::get)
}

/// Runs a search, shows its progress, and stops it after `max_states`.
pub(crate) fn supervised<T>(max_states: u64, search: impl FnOnce(&Control) -> T) -> T {
    let (control, mut progress) = (Control::default(), Progress::new());
    let look = || {
        let states = control.progress.distinct.load(Relaxed);
        if states > max_states {
            control.stop(StopReason::MemoryLimit);
        }
        progress.show(format_args!("the search has visited {} states", count(states)));
    };
    watched(LOOK_INTERVAL, look, || search(&control))
}
