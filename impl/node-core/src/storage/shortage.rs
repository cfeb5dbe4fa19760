//! A passing lack of file descriptors, memory or threads, which says nothing about the data.
//!
//! Most work of a server fails then, and is repeated later: a snapshot, a scrub, a connection. A call of the state machine
//! cannot be repeated. So a thread that makes such calls waits for the files that it opens. No other thread does, because
//! it may hold the lock of the log. Only opening is retried, and never a write or an fsync.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::time::Duration;

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

type Condition = Option<Box<dyn Fn() -> bool>>;

thread_local! {
    /// Says whether this thread goes on waiting.
    static WAITS: RefCell<Condition> = const { RefCell::new(None) };
}

/// Returns whether the system has no descriptor, memory or thread for now.
pub fn is_shortage(error: &io::Error) -> bool {
    #[cfg(unix)]
    {
        use rustix::io::Errno;
        if let Some(Errno::MFILE | Errno::NFILE | Errno::NOBUFS) = Errno::from_io_error(error) {
            return true;
        }
    }
    matches!(error.kind(), ErrorKind::OutOfMemory | ErrorKind::WouldBlock)
}

/// Restores the thread's previous condition when it is dropped.
#[must_use]
pub struct Waiting(Condition);

impl Drop for Waiting {
    fn drop(&mut self) {
        WAITS.set(self.0.take());
    }
}

/// Makes [`retry`] wait on this thread while a condition holds, until the result is dropped.
pub fn wait_while(condition: impl Fn() -> bool + 'static) -> Waiting {
    Waiting(WAITS.replace(Some(Box::new(condition))))
}

/// Suspends [`wait_while`], for a file that the server can do without.
pub(crate) fn never_wait() -> Waiting {
    Waiting(WAITS.take())
}

/// Opens something. On a thread that runs the state machine, this waits for the end of a shortage.
///
/// # Errors
///
/// The last error of `open`.
pub fn retry<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let waits = || WAITS.with_borrow(|it| it.as_ref().is_some_and(|condition| condition()));
    let mut has_warned = false;
    loop {
        match open() {
            Err(error) if is_shortage(&error) && waits() => {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(
                        %error,
                        "the state machine cannot open a file; retrying. Check the process's \
                         limits on open files and memory"
                    );
                }
                std::thread::sleep(RETRY_INTERVAL);
            }
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outlasts_one(kind: ErrorKind) -> bool {
        let mut failure = Some(io::Error::from(kind));
        retry(|| failure.take().map_or(Ok(()), Err)).is_ok()
    }

    #[test]
    fn only_a_shortage_is_retried() {
        let _waiting = wait_while(|| true);
        assert!(outlasts_one(ErrorKind::OutOfMemory) && !outlasts_one(ErrorKind::NotFound));
    }

    #[test]
    fn a_thread_waits_only_while_it_is_asked_to() {
        drop(wait_while(|| true));
        assert!(!outlasts_one(ErrorKind::OutOfMemory));
        let _stopped = wait_while(|| false);
        assert!(!outlasts_one(ErrorKind::OutOfMemory));
    }
}
