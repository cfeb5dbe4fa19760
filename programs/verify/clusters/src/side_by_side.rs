//! Runs jobs on several threads, and hands out their results in the order of the jobs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, ScopedJoinHandle};

use raft_cli::progress::INTERVAL;

/// Runs the jobs `0..jobs`. `look` is called after each job and at least every [`INTERVAL`]. It gets
/// the results that are next in order, and returns whether further jobs may begin.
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
            // While jobs wait, a thread ends only if its job panics.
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
