//! The control of a search from outside: its progress and the reason to stop it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};

pub use raft_support::stop_reason::StopReason;

use crate::lock::lock;

/// The means to watch a search and to stop it from outside.
#[derive(Debug, Default)]
pub struct Control {
    /// The progress of the search.
    pub progress: Progress,
    stop: OnceLock<StopReason>,
    interrupted: AtomicBool,
}

/// The progress of a search. The search writes it, and the display reads it.
#[derive(Debug, Default)]
pub struct Progress {
    /// The number of distinct states so far.
    pub distinct: AtomicU64,
    /// The number of transitions so far.
    pub transitions: AtomicU64,
    /// The level that is being expanded, or the greatest depth so far; 0 if the search knows none.
    pub depth: AtomicU64,
    /// The number of states that wait to be expanded.
    pub queue: AtomicU64,
    waits_for: Mutex<Option<String>>,
    phase: Mutex<Phase>,
}

/// What a search is busy with.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Phase {
    /// It visits states.
    #[default]
    States,
    /// It has visited all states, and counts them.
    Counting,
    /// It has visited all states, and checks that the messages which it has removed make no difference.
    RemovedMessages,
    /// It builds a counterexample.
    Counterexample,
    /// It expands the cells of a layered search. The counts are those of cells, and the depth is the term.
    Layers,
    /// It looks for real runs to a violation or to the witnesses. The counts are those of steps.
    RandomRuns,
}

impl Control {
    /// Ends the search early. The first reason counts.
    pub fn stop(&self, reason: StopReason) {
        if reason == StopReason::Interrupted {
            self.interrupted.store(true, Ordering::Relaxed);
        }
        self.stop.get_or_init(|| reason);
    }

    /// Returns whether the user interrupted the search, even if a limit had been reached before.
    /// After a limit there is time to make a trace; after an interrupt there is not.
    pub fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    /// Returns the reason why the search was ended early, if it was.
    pub fn stopped(&self) -> Option<StopReason> {
        self.stop.get().copied()
    }
}

impl Progress {
    /// Adds to the numbers of visited states and transitions.
    pub fn add(&self, distinct: u64, transitions: u64) {
        self.distinct.fetch_add(distinct, Ordering::Relaxed);
        self.transitions.fetch_add(transitions, Ordering::Relaxed);
    }

    /// Sets the current phase. If the new phase counts other things than the old one, the counts start again at 0.
    #[doc(hidden)]
    pub fn enter(&self, phase: Phase) {
        let before = std::mem::replace(&mut *lock(&self.phase), phase);
        let has_own_counts = |it| matches!(it, Phase::Layers | Phase::RandomRuns);
        if before != phase && (has_own_counts(before) || has_own_counts(phase)) {
            for count in [&self.distinct, &self.depth, &self.queue] {
                count.store(0, Ordering::Relaxed);
            }
        }
    }

    /// Returns what the search is busy with.
    #[doc(hidden)]
    pub fn phase(&self) -> Phase {
        *lock(&self.phase)
    }

    /// Says what the search has to wait for before it can begin.
    pub fn wait_for(&self, what: String) {
        *lock(&self.waits_for) = Some(what);
    }

    /// Says that the search waits for nothing any more.
    pub fn begin(&self) {
        *lock(&self.waits_for) = None;
    }

    /// Returns what the search waits for, if it has not begun.
    pub fn waits_for(&self) -> Option<String> {
        lock(&self.waits_for).clone()
    }
}
