//! Running the test from async code.
//!
//! A server calls its state machine on a thread of its own, where it may block. The test has to stay on its caller's
//! thread, because strategies and contexts need not be `Send`. So it asks tokio to give that thread up.

use std::io::Write as _;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::mismatch::{Mismatch, catching};

const ADVICE: &str = "`check` occupies the only thread of a current-thread runtime or `LocalSet`, so the state cannot \
    block or wait for a task there, as it can in a server. Use `#[tokio::test(flavor = \"multi_thread\")]`, or create \
    and run the check inside `tokio::task::spawn_blocking(move || ..).await`";

/// The time after which a test that occupies its runtime prints the advice, because it may be deadlocked.
const SUSPICIOUS: Duration = Duration::from_secs(20);

/// Does work that may block. The caller's runtime keeps running its tasks, if it can.
pub(super) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    if !occupies_runtime() {
        return block_in_place(work);
    }
    let _until_done = advise_later();
    work()
}

/// Panics if a run failed only because of where the test was called. A finding would blame a correct state.
pub(super) fn assert_not_caused_by_caller(mismatch: &Mismatch) {
    let is_tokios = |line: &String| {
        ["from within a runtime", "blocking is not allowed", "can call blocking only"]
            .iter()
            .any(|words| line.contains(words))
    };
    assert!(!(mismatch.lines.iter().any(is_tokios) && occupies_runtime()), "{ADVICE}");
}

/// Only an attempt tells: a runtime's flavor shows neither a `LocalSet` nor a thread of `spawn_blocking`.
fn occupies_runtime() -> bool {
    Handle::try_current().is_ok()
        && (cfg!(panic = "abort") || catching(|| block_in_place(|| Ok(()))).is_err())
}

/// Prints the advice unless the result is dropped in time.
fn advise_later() -> mpsc::Sender<()> {
    let (running, done) = mpsc::channel();
    std::thread::spawn(move || {
        if done.recv_timeout(SUSPICIOUS) == Err(RecvTimeoutError::Timeout) {
            // The test harness would hold `eprintln!` back until the test ends.
            let _ = writeln!(std::io::stderr(), "note, in case this test hangs: {ADVICE}");
        }
    });
    running
}
