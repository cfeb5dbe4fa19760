//! Every place at which a thread of a node begins, waits, or reads the clock.
//!
//! The tests of schedules replace these by shuttle's threads and a virtual clock. So they explore the production code
//! of the runtime, from the start of a node to its end.

use std::io;
use std::panic::resume_unwind;
use std::pin::Pin;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use raft_node_core::threads::large_stack;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::Sleep;

#[cfg(test)]
use super::explored;

/// Returns from the function with this value if schedules are being explored.
macro_rules! if_explored {
    ($value:expr) => {
        #[cfg(test)]
        if explored::is_on() {
            return $value;
        }
    };
}

pub(crate) fn now() -> Instant {
    if_explored!(explored::now());
    Instant::now()
}

/// Waits for a value, at most for `timeout`.
pub(crate) fn receive<T>(queue: &Receiver<T>, timeout: Duration) -> Result<T, RecvTimeoutError> {
    if_explored!(explored::receive(queue, timeout));
    queue.recv_timeout(timeout)
}

/// Sends a value to another thread, as soon as there is room. Returns false if that thread has ended.
pub(crate) fn send<T>(queue: &SyncSender<T>, value: T) -> bool {
    if_explored!(explored::send(queue, value));
    queue.send(value).is_ok()
}

/// Sends a value to a task, as soon as there is room. Returns false if that task has ended.
pub(crate) fn report<T>(queue: &mpsc::Sender<T>, value: T) -> bool {
    if_explored!(explored::block_on(queue.send(value)).is_ok());
    queue.blocking_send(value).is_ok()
}

pub(crate) fn block_on<T>(runtime: &Runtime, work: impl Future<Output = T>) -> T {
    if_explored!(explored::block_on(work));
    runtime.block_on(work)
}

/// Does `own` on this thread and `other` on a new one. A panic of either goes on when both have ended.
pub(crate) fn beside<T: Send>(
    name: &str,
    own: impl FnOnce() -> T,
    other: impl FnOnce() -> T + Send,
) -> (T, T) {
    if_explored!(explored::beside(own, other));
    thread::scope(|scope| {
        let other = large_stack::spawn_scoped(scope, name, other);
        let other = other.expect("the system has room for a thread");
        (own(), other.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// A thread that has been started.
#[derive(Debug)]
pub(crate) enum Thread<T> {
    Real(thread::JoinHandle<T>),
    #[cfg(test)]
    Explored(explored::Thread<T>),
}

impl<T: Send + 'static> Thread<T> {
    pub(crate) fn start(name: &str, work: impl FnOnce() -> T + Send + 'static) -> io::Result<Self> {
        if_explored!(Ok(Thread::Explored(explored::Thread::start(work))));
        large_stack::spawn(name, work).map(Thread::Real)
    }

    pub(crate) fn join(self) -> thread::Result<T> {
        match self {
            Thread::Real(thread) => thread.join(),
            #[cfg(test)]
            Thread::Explored(thread) => thread.join(),
        }
    }

    pub(crate) fn is_finished(&self) -> bool {
        match self {
            Thread::Real(thread) => thread.is_finished(),
            #[cfg(test)]
            Thread::Explored(thread) => thread.is_finished(),
        }
    }

    pub(crate) fn is_current(&self) -> bool {
        match self {
            Thread::Real(thread) => thread.thread().id() == thread::current().id(),
            #[cfg(test)]
            Thread::Explored(thread) => thread.is_current(),
        }
    }
}

/// A timer that expires at the next deadline, or before. Setting it for each event would cost a system call.
pub(crate) struct WakeUp(Pin<Box<Sleep>>);

impl WakeUp {
    /// Must be called on a Tokio runtime.
    pub(crate) fn new() -> WakeUp {
        WakeUp(Box::pin(tokio::time::sleep_until(now().into())))
    }

    pub(crate) fn has_expired(&self) -> bool {
        if_explored!(now() >= self.0.deadline().into_std());
        self.0.is_elapsed()
    }

    /// Makes it expire at this time at the latest.
    pub(crate) fn set(&mut self, deadline: Instant) {
        if self.has_expired() || deadline < self.0.deadline().into_std() {
            self.0.as_mut().reset(deadline.into());
        }
    }

    pub(crate) async fn expired(&mut self) {
        if_explored!(explored::when(|| self.has_expired()).await);
        self.0.as_mut().await;
    }
}
