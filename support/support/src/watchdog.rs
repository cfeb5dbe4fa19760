//! A second thread that looks at limits and shows progress while the calling thread works.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// Returns the result of `work`. Until then, another thread calls `look` once in every `interval`.
pub fn watched<T>(
    interval: Duration,
    mut look: impl FnMut() + Send,
    work: impl FnOnce() -> T,
) -> T {
    std::thread::scope(|scope| {
        // The other thread ends when the sender is dropped, also if the work panics.
        let (_working, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                look();
            }
        });
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_looks_again_and_again_while_the_work_goes_on() {
        let (sender, looks) = mpsc::channel();
        let look = move || sender.send(()).unwrap();
        assert_eq!(watched(Duration::from_millis(1), look, || looks.iter().take(3).count()), 3);
    }

    #[test]
    #[should_panic = "the work"]
    fn a_panic_of_the_work_ends_the_watch() {
        watched(Duration::from_hours(1), || (), || panic!("the work"));
    }
}
