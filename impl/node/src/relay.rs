//! Two threads that take turns at the event loop, so that it can do short work itself and yet never waits for a disk.
//!
//! Passing a write to another thread and its result back costs two wake-ups, which take about as long as the write.
//! But any write may hang. So the thread that runs the event loop puts it down for such an *errand*, and picks it up
//! afterwards. The other thread looks from time to time, and picks it up if it has lain there for a while.

use std::ops::ControlFlow;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The time between two looks. Nobody runs the event loop for one and a half times as long at most.
const RELIEF: Duration = Duration::from_millis(10);

/// Work that usually takes less than a millisecond, and reports its own result.
pub(crate) type Errand = Box<dyn FnOnce() + Send>;

/// Calls `turn` until it breaks, and runs the errands that it returns. Returns when no errand is under way any more.
pub(crate) fn run<State: Send, End: Send>(
    state: State,
    turn: impl Fn(State) -> ControlFlow<End, (State, Errand)> + Sync,
) -> End {
    let baton = Mutex::new(None::<(State, Instant)>);
    let baton = || baton.lock().unwrap_or_else(PoisonError::into_inner);
    // A thread that ends or panics drops its sender, which ends the other one.
    let take_turns = |mut held: Option<State>, _lives: SyncSender<()>, other: Receiver<()>| loop {
        let taken = match held.map(&turn) {
            Some(ControlFlow::Break(end)) => return Some(end),
            Some(ControlFlow::Continue((state, errand))) => {
                *baton() = Some((state, Instant::now()));
                errand();
                baton().take()
            }
            None if other.recv_timeout(RELIEF) == Err(RecvTimeoutError::Timeout) => {
                baton().take_if(|(_, since)| since.elapsed() >= RELIEF / 2)
            }
            None => return None,
        };
        held = taken.map(|(state, _)| state);
    };
    let ((first, of_first), (second, of_second)) = (sync_channel(0), sync_channel(0));
    thread::scope(|scope| {
        let relief = thread::Builder::new()
            .name("raft-event-loop".to_owned())
            .spawn_scoped(scope, || take_turns(None, second, of_first))
            .expect("the system has room for a thread");
        let end = take_turns(Some(state), first, of_second);
        let other = relief.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        end.or(other).expect("the thread that ends first has the result")
    })
}
