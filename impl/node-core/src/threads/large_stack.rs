//! The stacks of a node's threads.
//!
//! A state machine recurses through the values that it reads. A command in the log that overflowed the stack would
//! abort every server at every start. So these stacks are far larger than that of any thread which submits a command.

use std::cell::Cell;
use std::panic::resume_unwind;
use std::{io, thread};

use crate::metrics::ServiceScope;

/// The size of a stack. It is address space: only the pages that are used take memory.
pub const SIZE: usize = if usize::BITS < 64 { 16 << 20 } else { 128 << 20 };

thread_local! {
    static IS_LARGE: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether the stack of this thread has that size.
#[inline]
pub fn is_current() -> bool {
    IS_LARGE.get()
}

/// Does the work on a large stack, and waits for it.
///
/// # Errors
///
/// The system cannot start another thread.
pub fn run<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    if is_current() {
        return Ok(work());
    }
    let mut result = None;
    run_on_new_thread(Box::new(|| result = Some(work())))?;
    result.ok_or_else(|| io::Error::other("a thread has ended without a result"))
}

/// Not generic, because the start of a thread would be compiled again for each caller and each type of state.
fn run_on_new_thread(work: Box<dyn FnOnce() + Send + '_>) -> io::Result<()> {
    thread::scope(|scope| {
        let thread = spawn_scoped(scope, "raft-stack", work)?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        Ok(())
    })
}

/// Starts a thread with a large stack, in the current service's scope.
pub fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<thread::JoinHandle<T>> {
    builder(name).spawn(marked(work))
}

/// Does the same for a scoped thread.
pub fn spawn_scoped<'s, T: Send + 's>(
    scope: &'s thread::Scope<'s, '_>,
    name: &str,
    work: impl FnOnce() -> T + Send + 's,
) -> io::Result<thread::ScopedJoinHandle<'s, T>> {
    builder(name).spawn_scoped(scope, marked(work))
}

fn builder(name: &str) -> thread::Builder {
    thread::Builder::new().name(name.to_owned()).stack_size(SIZE)
}

fn marked<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let scope = ServiceScope::current();
    || {
        IS_LARGE.set(true);
        scope.run(work)
    }
}
