//! Ends long evaluations when their search is stopped. Nested quantifiers can take hours in one state, and a search
//! looks at its limits only between states.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use raft_explore::control::Control;
use raft_support::watchdog::watched;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(crate) struct Cancellation {
    is_requested: AtomicBool,
    has_happened: AtomicBool,
}

impl Cancellation {
    /// Runs a search, and requests the cancellation once its control says stop.
    pub(crate) fn during<T>(&self, control: &Control, search: impl FnOnce() -> T) -> T {
        let look = || self.is_requested.store(control.stopped().is_some(), Relaxed);
        watched(POLL_INTERVAL, look, search)
    }

    /// Returns whether an evaluation has to end now.
    pub(super) fn ends_evaluation(&self) -> bool {
        let is_requested = self.is_requested.load(Relaxed);
        if is_requested {
            self.has_happened.store(true, Relaxed);
        }
        is_requested
    }

    /// Returns whether some state was not evaluated. Then the search is not complete, even if it visited all states.
    pub(crate) fn has_happened(&self) -> bool {
        self.has_happened.load(Relaxed)
    }
}
