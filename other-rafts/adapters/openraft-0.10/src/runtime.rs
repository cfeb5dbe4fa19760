//! Openraft's `AsyncRuntime` on one thread and in virtual time, with the channels of its runtime for tokio.
//!
//! Tokio wakes the receivers of a watch channel in a random order. Here tasks run in the order of their births, so the
//! order of the wakes decides nothing. The panic of a task is that of the caller.

use std::cell::{Cell, RefCell};
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{LocalBoxFuture, Pending, pending};
use openraft::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioRuntime, TokioWatch};
use tokio::sync::oneshot;

/// A node is at rest if nothing is due this soon. Writes take less time, and openraft's timeouts more.
pub(crate) const SOON: Duration = Duration::from_micros(100);

/// Tasks that take more turns without a rest are in an endless loop.
const MAX_TURNS: usize = 100_000;

/// Openraft subtracts leases from the time.
const START: Instant = Instant(Duration::from_hours(1));

thread_local! {
    static NOW: Cell<Instant> = const { Cell::new(START) };
    /// The earliest time for which the running task waits.
    static ALARM: Cell<Option<Instant>> = const { Cell::new(None) };
    static SPAWNED: RefCell<Vec<Task>> = const { RefCell::new(Vec::new()) };
}

/// The tasks of a node. A thread has one clock, so only its latest runtime may run.
#[derive(Debug)]
pub(crate) struct Runtime {
    tasks: Vec<Task>,
}

struct Task {
    future: LocalBoxFuture<'static, ()>,
    woken: Arc<Woken>,
    alarm: Option<Instant>,
}

struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl std::fmt::Debug for Task {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Task").field("alarm", &self.alarm).finish_non_exhaustive()
    }
}

impl Task {
    fn is_due(&self) -> bool {
        self.woken.0.load(Ordering::Relaxed) || self.alarm.is_some_and(|alarm| alarm <= now())
    }

    /// Runs the task until it waits. Returns whether it goes on later.
    fn run(&mut self) -> bool {
        self.woken.0.store(false, Ordering::Relaxed);
        let waker = Waker::from(Arc::clone(&self.woken));
        let poll = self.future.poll_unpin(&mut Context::from_waker(&waker));
        self.alarm = ALARM.take();
        poll.is_pending()
    }
}

impl Runtime {
    /// Lets some time pass, and then runs the tasks until they are at rest.
    pub(crate) fn pass(&mut self, time: Duration) {
        let end = now() + time;
        for _ in 0..MAX_TURNS {
            SPAWNED.with_borrow_mut(|spawned| self.tasks.append(spawned));
            if self.tasks.iter().any(Task::is_due) {
                self.tasks.retain_mut(|task| !task.is_due() || task.run());
                continue;
            }
            match self.tasks.iter().filter_map(|task| task.alarm).min() {
                Some(alarm) if alarm <= end.max(now()) + SOON => NOW.set(alarm),
                _ => return NOW.set(end.max(now())),
            }
        }
        panic!("the tasks of the node never come to rest");
    }
}

/// Starts a task whose end nobody waits for.
pub(crate) fn spawn(future: impl Future<Output = ()> + 'static) {
    let woken = Arc::new(Woken(AtomicBool::new(true)));
    let task = Task { future: future.boxed_local(), woken, alarm: None };
    SPAWNED.with_borrow_mut(|spawned| spawned.push(task));
}

pub(crate) fn now() -> Instant {
    NOW.get()
}

impl AsyncRuntime for Runtime {
    type JoinError = oneshot::error::RecvError;
    type JoinHandle<T: OptionalSend + 'static> = oneshot::Receiver<T>;
    type Sleep = futures_util::future::Map<Timeout<Pending<()>>, fn(Result<(), Elapsed>)>;
    type Instant = Instant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    // Only the election timer depends on it, and that runs only once its longest timeout has passed.
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn new(_threads: usize) -> Runtime {
        // A panic may have left these behind.
        SPAWNED.take();
        ALARM.take();
        NOW.set(START);
        Runtime { tasks: Vec::new() }
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        let mut future = std::pin::pin!(future);
        loop {
            if let Some(output) = future.as_mut().now_or_never() {
                return output;
            }
            self.pass(ALARM.take().map_or(SOON, |alarm| alarm - now()));
        }
    }

    fn spawn<T: Future<Output: 'static> + 'static>(future: T) -> oneshot::Receiver<T::Output> {
        let (sender, receiver) = oneshot::channel();
        spawn(future.map(|output| drop(sender.send(output))));
        receiver
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Self::sleep_until(now() + duration)
    }

    fn sleep_until(deadline: Instant) -> Self::Sleep {
        Self::timeout_at(deadline, pending()).map(drop)
    }

    fn timeout<R, F: Future<Output = R>>(duration: Duration, future: F) -> Timeout<F> {
        Self::timeout_at(now() + duration, future)
    }

    fn timeout_at<R, F: Future<Output = R>>(deadline: Instant, future: F) -> Timeout<F> {
        Timeout { deadline, future: Box::pin(future) }
    }

    fn is_panic(_: &Self::JoinError) -> bool {
        false
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }
}

/// A future that ends at a deadline, if not before.
pub(crate) struct Timeout<F> {
    deadline: Instant,
    future: Pin<Box<F>>,
}

/// The error of a [`Timeout`].
type Elapsed = &'static str;

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.future.poll_unpin(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending if self.deadline <= now() => Poll::Ready(Err("the deadline has passed")),
            Poll::Pending => {
                ALARM.set(ALARM.get().into_iter().chain([self.deadline]).min());
                Poll::Pending
            }
        }
    }
}

/// A point in virtual time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Instant(Duration);

impl openraft::Instant for Instant {
    fn now() -> Instant {
        now()
    }

    fn checked_add(&self, time: Duration) -> Option<Instant> {
        self.0.checked_add(time).map(Instant)
    }

    fn checked_sub(&self, time: Duration) -> Option<Instant> {
        self.0.checked_sub(time).map(Instant)
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    fn add(self, time: Duration) -> Instant {
        Instant(self.0 + time)
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;

    fn sub(self, time: Duration) -> Instant {
        Instant(self.0.checked_sub(time).expect("openraft looks back less than an hour"))
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Instant) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, time: Duration) {
        *self = *self + time;
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, time: Duration) {
        *self = *self - time;
    }
}
