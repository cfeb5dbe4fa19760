//! The memory that the snapshots of one state share.
//!
//! A snapshot first holds the state's bytes, and then decodes a copy. Snapshots take turns, so that at most one of these is in
//! memory beside the state.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use raft_node_core::threads::lock::Locked as _;

/// The limit on the wait for a turn. Its holder may hang at the disk, or be a snapshot that a stopping server never takes.
const MAX_WAIT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Workspace {
    /// The length of the state's latest encoding. It only predicts the next one: no result depends on it.
    length: AtomicUsize,
    is_taken: Mutex<bool>,
    released: Condvar,
}

/// The right to hold a copy of the state. Unlike the guard of a mutex, it can move to another thread.
pub(crate) struct Turn(Arc<Workspace>);

impl Drop for Turn {
    fn drop(&mut self) {
        *self.0.is_taken.locked() = false;
        self.0.released.notify_one();
    }
}

impl Workspace {
    /// Returns none after [`MAX_WAIT`]. The work then goes on, and takes more memory.
    pub(crate) fn await_turn(self: &Arc<Self>) -> Option<Turn> {
        let waited = self.released.wait_timeout_while(self.is_taken.locked(), MAX_WAIT, |it| *it);
        let was_taken =
            std::mem::replace(&mut *waited.unwrap_or_else(PoisonError::into_inner).0, true);
        (!was_taken).then(|| Turn(self.clone()))
    }

    pub(crate) fn expected_length(&self) -> usize {
        self.length.load(Ordering::Relaxed)
    }

    pub(crate) fn note_length(&self, length: usize) {
        self.length.store(length, Ordering::Relaxed);
    }

    /// Returns an empty buffer for the next encoding, whose pages are mapped. Page faults take longer than the encoding itself.
    pub(crate) fn prefaulted_buffer(&self) -> Vec<u8> {
        let length = self.expected_length();
        // Zeros would be mapped lazily.
        let mut buffer = std::hint::black_box(vec![1; length + length / 16]);
        buffer.clear();
        buffer
    }
}
