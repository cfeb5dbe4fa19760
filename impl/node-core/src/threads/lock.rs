//! Locks that ignore poisoning. A panic stops the whole server, so a second panic would only hide the first.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locking without a check for poisoning.
pub trait Locked<T: ?Sized> {
    /// Locks the mutex, even if a thread has panicked while it held it.
    fn locked(&self) -> MutexGuard<'_, T>;
}

impl<T: ?Sized> Locked<T> for Mutex<T> {
    fn locked(&self) -> MutexGuard<'_, T> {
        #[cfg(test)]
        if super::explored::is_on() {
            return super::explored::lock(self);
        }
        self.lock().unwrap_or_else(PoisonError::into_inner)
    }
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
