//! Standard error, written by a thread of its own. A reader that stops must not stop the server.

use std::io::{self, Write};
use std::sync::{Condvar, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use raft_node_core::threads::lock::Locked as _;

/// The bytes that wait for the reader at most. Further lines are dropped, and counted.
const WAITING: usize = 1 << 20;

/// The time for which the end of the program waits for the reader.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

struct Queue {
    lines: Vec<u8>,
    dropped: u64,
    is_writing: bool,
}

static QUEUE: Mutex<Queue> = Mutex::new(Queue { lines: Vec::new(), dropped: 0, is_writing: false });
static CHANGED: Condvar = Condvar::new();
static HAS_THREAD: LazyLock<bool> =
    LazyLock::new(|| std::thread::Builder::new().name("stderr".to_owned()).spawn(pass_on).is_ok());

/// A writer that never waits. Each write has to be whole lines.
pub(crate) struct Stderr;

impl Write for Stderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if !*HAS_THREAD {
            return io::stderr().write(line);
        }
        let mut queue = QUEUE.locked();
        if queue.lines.len() < WAITING {
            queue.lines.extend(line);
            CHANGED.notify_all();
        } else {
            queue.dropped += 1;
            metrics::counter!("raftd_dropped_log_lines_total").increment(1);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Waits until all lines are written, but not for long.
pub(crate) fn finish() {
    drop(CHANGED.wait_timeout_while(QUEUE.locked(), FLUSH_TIMEOUT, |queue| {
        queue.is_writing || !queue.lines.is_empty()
    }));
}

fn pass_on() {
    loop {
        let waited = CHANGED.wait_while(QUEUE.locked(), |queue| queue.lines.is_empty());
        let emptied = Queue { lines: Vec::new(), dropped: 0, is_writing: true };
        let Queue { lines, dropped, .. } =
            std::mem::replace(&mut *waited.unwrap_or_else(PoisonError::into_inner), emptied);
        if dropped > 0 {
            tracing::warn!(
                lines = dropped,
                "dropped log lines because standard error was not being read"
            );
        }
        // One write for each line, because other processes may write to the same pipe.
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            // There is no other place to report a failure.
            let _ = io::stderr().write_all(line);
        }
        QUEUE.locked().is_writing = false;
        CHANGED.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_beyond_the_limit_are_dropped_and_counted() {
        let _not_read = io::stderr().lock();
        Stderr.write_all(b"\n").unwrap();
        while !QUEUE.locked().is_writing {
            std::thread::yield_now();
        }
        for _ in 0..WAITING / 1024 + 7 {
            Stderr.write_all(&[b'\n'; 1024]).unwrap();
        }
        let waiting = std::mem::take(&mut QUEUE.locked().lines).len();
        assert_eq!((waiting, QUEUE.locked().dropped), (WAITING, 7));
    }
}
