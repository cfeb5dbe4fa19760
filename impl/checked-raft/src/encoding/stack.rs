//! Keeps serde's recursion within the stack, whose overflow would abort the process.
//!
//! A limit on levels is not enough: the size of a level's frames depends on the type and on the build.

use raft_node_core::threads::large_stack;

use super::error::{Problem, Result, message};

/// The size that any other stack is taken to have: the default of Rust's and tokio's threads.
const USUAL_STACK: usize = 2 << 20;

/// The part of the stack that a recursion may use.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    start: usize,
    bytes: usize,
}

impl Budget {
    #[inline]
    pub(super) fn of(bytes: usize) -> Budget {
        Budget { start: position(), bytes }
    }

    /// Returns half of this thread's stack. The rest is for the callers, and for the frames between two checks.
    #[inline]
    pub(super) fn of_thread() -> Budget {
        Budget::of(if large_stack::is_current() { large_stack::SIZE } else { USUAL_STACK } / 2)
    }

    /// Returns less, so that a build with larger frames can still read what has passed a trial.
    #[inline]
    pub(super) fn of_trial() -> Budget {
        Budget::of(Budget::of_thread().bytes / 2)
    }

    #[inline]
    pub(super) fn check(self) -> Result<()> {
        if position().abs_diff(self.start) > self.bytes {
            return Err(Problem::OutOfStack.into());
        }
        Ok(())
    }
}

#[inline]
fn position() -> usize {
    let local = 0_u8;
    (&raw const local).addr()
}

pub(super) fn on_large_stack<T: Send>(work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    large_stack::run(work).map_err(|error| message(format!("cannot spawn a thread: {error}")))?
}

/// Does the work, and does it again on a large stack if this one is too small.
pub(super) fn with_enough_stack<T: Send>(work: impl Fn() -> Result<T> + Send) -> Result<T> {
    match work() {
        Err(error) if error.is_of_depth() && !large_stack::is_current() => on_large_stack(work),
        result => result,
    }
}
