//! Cancels long-running evaluations when their search is stopped. Nested quantifiers or the fair runs from a single state
//! can take very long, and a search checks its limits only between states.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use raft_explore::control::Control;
use raft_support::watchdog::watched;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The cancellation flags that a search shares with its evaluations.
#[derive(Debug, Default)]
pub(crate) struct Cancellation {
    is_requested: AtomicBool,
    has_happened: AtomicBool,
}

impl Cancellation {
    /// Runs `search` while a watchdog polls `control`, and requests cancellation once `control` reports a stop.
    pub(crate) fn during<T>(&self, control: &Control, search: impl FnOnce() -> T) -> T {
        let look = || self.is_requested.store(control.stopped().is_some(), Relaxed);
        watched(POLL_INTERVAL, look, search)
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.is_requested.load(Relaxed)
    }

    /// Returns whether the calling evaluation must abort, and if so records that an evaluation was aborted.
    pub(crate) fn ends_evaluation(&self) -> bool {
        let is_requested = self.is_requested();
        if is_requested {
            self.has_happened.store(true, Relaxed);
        }
        is_requested
    }

    /// Returns whether any evaluation was aborted. If so, the search is incomplete even if it visited every state.
    pub(crate) fn has_happened(&self) -> bool {
        self.has_happened.load(Relaxed)
    }
}
