//! Locks that ignore poisoning. A panic stops the whole server, so a second panic would only hide the first.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locking without a check for poisoning.
pub trait Locked<T: ?Sized> {
    /// Locks the mutex, even if a thread has panicked while it held it.
    fn locked(&self) -> MutexGuard<'_, T>;
}

impl<T: ?Sized> Locked<T> for Mutex<T> {
    fn locked(&self) -> MutexGuard<'_, T> {
        #[cfg(feature = "test-util")]
        if let Some(wait) = WAIT.get() {
            // No other thread of the system runs between the end of the wait and the lock.
            wait(&|| !matches!(self.try_lock(), Err(std::sync::TryLockError::WouldBlock)));
        }
        self.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns once a condition holds.
#[cfg(feature = "test-util")]
pub type Wait = fn(&dyn Fn() -> bool);

#[cfg(feature = "test-util")]
thread_local! {
    static WAIT: std::cell::Cell<Option<Wait>> = const { std::cell::Cell::new(None) };
}

/// For a test that schedules all its threads on this thread of the system: lets it run the others before each lock.
#[cfg(feature = "test-util")]
pub fn wait_with(wait: Wait) {
    WAIT.set(Some(wait));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_poisoned_mutex_can_be_locked() {
        let mutex = Mutex::new(7);
        let panics = || mutex.lock().map(|_held| panic!("while it is held")).is_ok();
        assert!(std::panic::catch_unwind(panics).is_err() && mutex.is_poisoned());
        assert_eq!(*mutex.locked(), 7);
    }
}
