//! A standby thread for the event loop, so that the loop can do short disk work inline and still never hang.
//!
//! Passing a write to another thread and its result back costs two wake-ups, which take about as long as the write.
//! But any write may hang. So the thread that runs the event loop parks the loop's state, does the write as an
//! *inline job*, and takes the state back. The standby thread checks regularly, and takes over if the state has been
//! parked for too long.

use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use crate::threads::lock::Locked as _;
use crate::threads::system;

/// The time between two checks of the standby thread. The event loop stalls for at most 1.5 times as long.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Work that usually takes less than a millisecond, and reports its own result.
pub(crate) type InlineJob = Box<dyn FnOnce() + Send>;

/// Calls `turn` until it breaks, and runs the inline jobs that it returns. Returns when no inline job is under way any
/// more.
pub(crate) fn run<State: Send, End: Send>(
    state: State,
    turn: impl Fn(State) -> ControlFlow<End, (State, InlineJob)> + Sync,
) -> End {
    let parked = Mutex::new(None::<(State, Instant)>);
    let parked = || parked.locked();
    // A thread that ends or panics drops its sender, which ends the other one.
    let take_turns = |mut held: Option<State>, _lives: SyncSender<()>, other: Receiver<()>| loop {
        let taken = match held.map(&turn) {
            Some(ControlFlow::Break(end)) => return Some(end),
            Some(ControlFlow::Continue((state, inline_job))) => {
                *parked() = Some((state, system::now()));
                inline_job();
                parked().take()
            }
            None if system::receive(&other, CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) => {
                parked().take_if(|(_, since)| system::now() - *since >= CHECK_INTERVAL / 2)
            }
            None => return None,
        };
        held = taken.map(|(state, _)| state);
    };
    let ((first, of_first), (second, of_second)) = (sync_channel(0), sync_channel(0));
    let (end, other) = system::beside(
        "raft-event-loop",
        || take_turns(Some(state), first, of_second),
        || take_turns(None, second, of_first),
    );
    end.or(other).expect("the thread that ends first has the result")
}
