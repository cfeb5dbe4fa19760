//! Threads, waits and a clock under shuttle, which decides who runs after each lock, message and wait.
//!
//! Locks and channels stay those of production. A thread that would block tries again after the others have had a
//! turn. So a deadlock is a schedule that does not end. Time passes only while threads wait.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TryRecvError, TrySendError};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use raft_node_core::threads::lock::{self, Locked as _};

thread_local! {
    /// The virtual time, and what one wait adds to it. All threads of a schedule share one thread of the system.
    static CLOCK: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) };
}

/// Makes this thread of the system explore from now on, with a clock that adds `tick` at each wait.
pub(crate) fn begin(tick: Duration) {
    CLOCK.set(Some((Instant::now(), tick)));
    lock::wait_with(|is_free| until(|| is_free().then_some(())));
}

pub(crate) fn is_on() -> bool {
    CLOCK.get().is_some()
}

pub(crate) fn now() -> Instant {
    CLOCK.get().expect("schedules are being explored").0
}

/// Lets any other thread run.
pub(crate) fn switch() {
    // The others would believe that they panic too.
    if !std::thread::panicking() {
        shuttle::thread::sleep(Duration::ZERO);
    }
}

/// Waits until there is a value.
pub(crate) fn until<T>(mut look: impl FnMut() -> Option<T>) -> T {
    switch();
    loop {
        if let Some(value) = look() {
            return value;
        }
        CLOCK.set(CLOCK.get().map(|(now, tick)| (now + tick, tick)));
        shuttle::thread::yield_now();
    }
}

pub(crate) fn when(holds: impl Fn() -> bool) -> impl Future<Output = ()> {
    std::future::poll_fn(move |_| if holds() { Poll::Ready(()) } else { Poll::Pending })
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    until(|| match work.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => Some(value),
        Poll::Pending => None,
    })
}

pub(crate) fn receive<T>(queue: &Receiver<T>, timeout: Duration) -> Result<T, RecvTimeoutError> {
    let began = now();
    until(|| match queue.try_recv() {
        Ok(value) => Some(Ok(value)),
        Err(TryRecvError::Disconnected) => Some(Err(RecvTimeoutError::Disconnected)),
        Err(TryRecvError::Empty) => {
            (now() - began >= timeout).then_some(Err(RecvTimeoutError::Timeout))
        }
    })
}

pub(crate) fn send<T>(queue: &SyncSender<T>, value: T) -> bool {
    let mut value = Some(value);
    until(|| match queue.try_send(value.take()?) {
        Ok(()) => Some(true),
        Err(TrySendError::Disconnected(_)) => Some(false),
        Err(TrySendError::Full(back)) => {
            value = Some(back);
            None
        }
    })
}

pub(crate) fn beside<T: Send>(own: impl FnOnce() -> T, other: impl FnOnce() -> T + Send) -> (T, T) {
    let (own, other) = shuttle::thread::scope(|scope| {
        let other = scope.spawn(|| catch_unwind(AssertUnwindSafe(other)));
        (catch_unwind(AssertUnwindSafe(own)), other.join().flatten())
    });
    let ended = |end: std::thread::Result<T>| end.unwrap_or_else(|panic| resume_unwind(panic));
    (ended(own), ended(other))
}

#[derive(Debug)]
pub(crate) struct Thread<T> {
    id: shuttle::thread::ThreadId,
    end: Arc<Mutex<Option<std::thread::Result<T>>>>,
}

impl<T: Send + 'static> Thread<T> {
    pub(crate) fn start(work: impl FnOnce() -> T + Send + 'static) -> Thread<T> {
        let end = Arc::new(Mutex::new(None));
        let shared = end.clone();
        let thread = shuttle::thread::spawn(move || {
            let result = catch_unwind(AssertUnwindSafe(work));
            *shared.locked() = Some(result);
        });
        Thread { id: thread.thread().id(), end }
    }

    pub(crate) fn join(self) -> std::thread::Result<T> {
        until(|| self.end.locked().take())
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.end.locked().is_some()
    }

    pub(crate) fn is_current(&self) -> bool {
        self.id == shuttle::thread::current().id()
    }
}
