//! The threads that read the disk for requests.
//!
//! Most reads find their value in memory, and take less time than waking a thread does. So one thread does all reads
//! that wait, and a read that is not done soon calls for another thread.

use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper::StatusCode;
use raft_node_core::threads::lock::Locked as _;
use tokio::sync::oneshot;

use super::reply::Refusal;

/// The maximum numbers of threads, and of reads that wait for one.
const THREADS: usize = 128;
const WAITING: usize = 8192;

/// The time after which a read calls for another thread.
const WAIT_BEFORE_NEW_THREAD: Duration = Duration::from_millis(3);

#[derive(Clone, Default)]
pub(crate) struct ReadPool(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    reads: VecDeque<Box<dyn FnOnce() + Send>>,
    threads: usize,
}

impl ReadPool {
    /// Does a read on another thread. One that has not begun when its caller gives up is left out.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        if self.0.locked().reads.len() >= WAITING {
            return Err(Refusal::overloaded(
                "too many reads are waiting for the disk; retry later",
            ));
        }
        let (done, mut result) = oneshot::channel();
        self.0.locked().reads.push_back(Box::new(move || {
            if !done.is_closed()
                && let Ok(found) = catch_unwind(AssertUnwindSafe(read))
            {
                let _ = done.send(found);
            }
        }));
        self.add_thread(1);
        let found =
            if let Ok(found) = tokio::time::timeout(WAIT_BEFORE_NEW_THREAD, &mut result).await {
                found
            } else {
                self.add_thread(THREADS);
                result.await
            };
        let message = "the read panicked; see the server's log";
        found.map_err(|_| Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, "storage", message))
    }

    /// Sets another thread to work, if reads wait and there are fewer threads than `max_threads`.
    fn add_thread(&self, max_threads: usize) {
        let mut queue = self.0.locked();
        if queue.threads >= max_threads || queue.reads.is_empty() {
            return;
        }
        queue.threads += 1;
        drop(queue);
        let readers = self.clone();
        tokio::task::spawn_blocking(move || readers.work());
    }

    fn work(&self) {
        let mut queue = self.0.locked();
        while let Some(read) = queue.reads.pop_front() {
            drop(queue);
            read();
            queue = self.0.locked();
        }
        queue.threads -= 1;
    }
}

impl fmt::Debug for ReadPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Readers")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_read_that_hangs_does_not_hold_up_the_next() {
        let readers = ReadPool::default();
        let (end, ended) = std::sync::mpsc::channel();
        let hangs = readers.run(move || ended.recv_timeout(Duration::from_secs(5)));
        let (first, _) = tokio::join!(hangs, readers.run(move || end.send(())));
        assert_eq!(first.unwrap(), Ok(()));
    }
}
