//! Runs jobs in parallel on a fixed number of threads, and delivers their results in job order.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, ScopedJoinHandle};

use raft_cli::progress::INTERVAL;

/// Runs `job` for each index in `0..jobs`. The calling thread invokes `look` after each job and at least every
/// [`INTERVAL`], with any results that are ready to be delivered in order. Once `look` returns false, no further job
/// starts.
pub fn run<T: Send>(
    jobs: usize,
    threads: usize,
    job: impl Fn(usize) -> T + Sync,
    mut look: impl FnMut(Vec<T>) -> bool,
) {
    let next = AtomicUsize::new(0);
    let (sender, results) = mpsc::channel();
    let work = &|sender: mpsc::Sender<(usize, T)>| {
        let places = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        for place in places.take_while(|place| *place < jobs) {
            sender.send((place, job(place))).expect("the receiver outlives the threads");
        }
    };
    thread::scope(|scope| {
        let senders = std::iter::repeat_n(sender, threads);
        let workers: Vec<_> = senders.map(|sender| scope.spawn(move || work(sender))).collect();
        let (mut finished, mut taken) = (BTreeMap::new(), 0);
        loop {
            match results.recv_timeout(INTERVAL) {
                Ok((place, result)) => drop(finished.insert(place, result)),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
            let due: Vec<T> = (taken..jobs).map_while(|place| finished.remove(&place)).collect();
            taken += due.len();
            // While jobs are still queued, a worker exits only if its job panicked. Start no further jobs in that case.
            if !look(due) || workers.iter().any(ScopedJoinHandle::is_finished) {
                next.store(jobs, Ordering::Relaxed);
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    #[test]
    fn results_come_in_the_order_of_the_jobs() {
        // Job 0 waits for job 2, which begins only after job 1 has ended.
        let (meeting, mut all) = (Barrier::new(2), Vec::new());
        let job = |place| {
            if place != 1 {
                meeting.wait();
            }
            place
        };
        super::run(3, 2, job, |results| {
            all.extend(results);
            true
        });
        assert_eq!(all, [0, 1, 2]);
    }
}
